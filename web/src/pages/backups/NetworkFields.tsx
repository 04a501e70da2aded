// The fields that name the networks of this cluster which stand for those of a saved project.

import { useList } from "../../api/query";
import { Loaded, SelectField, TextAreaField, type FormValues } from "../../components";
import { optionsOf, type ApiObject } from "../../components/objects";
import { networksUrl } from "../networks/model";
import type { Standby } from "./standby";

function ExternalNetworkField({ defaultValue }: { defaultValue?: string }) {
  return (
    <Loaded query={useList<ApiObject>(`${networksUrl}?router:external=true`, "networks")}>
      {(networks) => (
        <SelectField
          label="External network"
          name="external_network"
          defaultValue={defaultValue}
          options={[
            { value: "", label: "The one with the former name, or the default" },
            ...optionsOf(networks),
          ]}
          hint="For gateways and floating IPs"
        />
      )}
    </Loaded>
  );
}

export function NetworkFields({ standby }: { standby?: Standby }) {
  return (
    <>
      <TextAreaField
        label="Networks"
        name="networks"
        rows={2}
        placeholder="lan=lan-site-2"
        defaultValue={Object.entries(standby?.networks ?? {})
          .map((pair) => pair.join("="))
          .join("\n")}
        hint="Provider and shared networks that have another name here, or on which the project needs an owner's rights. One on each line: there=here."
      />
      <ExternalNetworkField defaultValue={standby?.external_network} />
    </>
  );
}

export function networksOf(v: FormValues) {
  const lines = v.text("networks").split("\n");
  const pairs = lines
    .filter((line) => line.trim())
    .map((line) => {
      const [, there, here] = /^\s*(\S.*?)\s*=\s*(\S.*?)\s*$/.exec(line) ?? [];
      if (!there || !here) throw new Error(`The line "${line}" is not of the form there=here.`);
      return [there, here] as const;
    });
  return { networks: Object.fromEntries(pairs), external_network: v.optional("external_network") };
}
