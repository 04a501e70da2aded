import { useId, type ReactNode } from "react";
import { poll } from "../../api/query";
import { Loaded, SelectField, type Option } from "../../components";
import { useLoad } from "./choices";

interface ChoiceFieldProps {
  label: string;
  name: string;
  load: () => Promise<Option[]>;
  /** The label of an empty first choice. Without it, the user must choose something. */
  optional?: string;
  /** Shown if there is nothing to choose. */
  empty?: ReactNode;
}

/** A select field that reads its options when it appears. */
export function ChoiceField({ label, name, load, optional, empty }: ChoiceFieldProps) {
  const query = useLoad(["choice", useId()], load, poll.never);
  const options = query.data ?? [];
  return (
    <>
      <SelectField
        label={label}
        name={name}
        required={!optional}
        hint={query.data?.length === 0 && empty}
        options={[{ value: "", label: optional ?? "Choose…" }, ...options]}
      />
      <Loaded query={query}>{() => null}</Loaded>
    </>
  );
}
