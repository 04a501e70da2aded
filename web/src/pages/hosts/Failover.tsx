// Pauses and resumes automatic failover.

import { api, cluster } from "../../api/client";
import { useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  Button,
  FormDialog,
  Loaded,
  Notice,
  openDialog,
  perform,
  Section,
  TextField,
} from "../../components";
import { printable } from "../../format";

const failoverUrl = `${cluster}/failover`;

export function Failover() {
  const query = useGet<{ failover: Schemas["Failover"] }>(failoverUrl);
  const state = query.data?.failover;
  const resume = () => perform(() => api.post(`${failoverUrl}/resume`), "Resumed failover.");
  return (
    <Section
      title="Failover"
      description="HA servers restart elsewhere when their host fails. Pause that before planned work on the network."
      actions={
        state?.paused ? (
          <Button onClick={resume}>Resume failover</Button>
        ) : (
          state && <Button onClick={() => openDialog(<PauseDialog />)}>Pause failover</Button>
        )
      }
    >
      <Loaded query={query}>
        {({ failover: { paused, reason, unconfirmed } }) =>
          paused && (
            <Notice tone={unconfirmed.length > 0 ? "busy" : "warn"}>
              Failover is paused{reason && ` (${printable(reason)})`}.{" "}
              {unconfirmed.length > 0
                ? `Do not begin yet: ${printable(unconfirmed.join(", "))} must still confirm that.`
                : "Every running host has confirmed that."}
            </Notice>
          )
        }
      </Loaded>
    </Section>
  );
}

function PauseDialog() {
  return (
    <FormDialog
      title="Pause failover"
      submitLabel="Pause"
      success="Paused failover."
      onSubmit={(values) => api.post(`${failoverUrl}/pause`, { reason: values.text("reason") })}
    >
      <p>
        HA servers will keep running on a host that is cut off, and its replicas will not be rebuilt
        elsewhere. If a host dies, its servers stay down until you confirm that it is dead.
      </p>
      <TextField name="reason" label="Reason" hint="A note for other administrators." />
    </FormDialog>
  );
}
