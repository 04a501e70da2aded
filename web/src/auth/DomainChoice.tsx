import { useQuery } from "@tanstack/react-query";
import { identity, readJson, send } from "../api/http";
import { SelectField, TextField } from "../components";
import { printable } from "../format";

const storageKey = "kilonova.directory";

interface Directory {
  display_name: string;
  domain: string;
}

/** The login's fields "directory", if there are any, and "domain", which is for local users. */
export function DomainChoice() {
  const { data: directories } = useQuery({
    queryKey: ["login directories"],
    queryFn: async ({ signal }) =>
      (await readJson<{ directories?: Directory[] }>(await send("GET", `${identity}/auth/sso`, { signal })))
        .directories ?? [],
  });
  return (
    <>
      {!!directories?.length && (
        <SelectField
          label="Account"
          name="directory"
          defaultValue={localStorage.getItem(storageKey) ?? ""}
          onChange={({ target }) => localStorage.setItem(storageKey, target.value)}
          options={[
            { value: "", label: "Local" },
            ...directories.map((d) => ({ value: d.domain, label: printable(d.display_name) })),
          ]}
        />
      )}
      <details>
        <summary>Domain</summary>
        <TextField label="Domain" name="domain" defaultValue="Default" />
      </details>
    </>
  );
}
