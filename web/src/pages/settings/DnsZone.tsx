import { TextField } from "../../components";
import { Group, type Settings } from "./SettingsGroup";

export function DnsZone({ settings }: { settings: Settings }) {
  return (
    <Group
      title="DNS zone"
      description="Every host answers for SERVER.PROJECT.ZONE, once your DNS delegates the zone to them."
      settings={settings}
      keys={["dns_zone"]}
      shown={[["Zone", settings.dns_zone ? <code>{settings.dns_zone}</code> : "None"]]}
    >
      <TextField
        name="dns_zone"
        label="Zone"
        defaultValue={settings.dns_zone}
        hint="A domain such as cloud.example.com, or empty for none. The hosts then listen on port 53."
      />
    </Group>
  );
}
