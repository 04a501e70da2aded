// The operator's certificate for the API and the web UI.

import { api, cluster } from "../../api/client";
import { useGet } from "../../api/query";
import type { Reply } from "../../api/schemas";
import {
  Button,
  CheckField,
  FormDialog,
  Loaded,
  Notice,
  Properties,
  Section,
  TextField,
  Time,
  type FormValues,
} from "../../components";
import { confirmAction, DialogButton } from "../../components/objects";
import { printable } from "../../format";
import { Certificates } from "../networks/certificates";

const path = `${cluster}/certificate`;

async function replace(values: FormValues) {
  const [chain, key] = await Promise.all([values.file("chain")?.text(), values.file("key")?.text()]);
  await api.put(path, { certificate: { chain, key, force: values.checked("force") } });
}

function ReplaceDialog() {
  return (
    <FormDialog
      title="Replace the certificate"
      submitLabel="Replace"
      success="Replaced the certificate. New connections get it."
      onSubmit={replace}
    >
      <p>Clients that connect by one of its names must then trust its issuer. No host restarts.</p>
      <TextField
        label="Certificate"
        name="chain"
        type="file"
        required
        hint="A PEM file with the certificate and its intermediates."
      />
      <TextField
        label="Private key"
        name="key"
        type="file"
        hint="A PEM file, unless the certificate's file has the key. It cannot be read back."
      />
      <CheckField
        label="Allow it to lack names of the present certificate"
        name="force"
        hint="Clients that connect by those names are then locked out."
      />
    </FormDialog>
  );
}

const remove = confirmAction(
  "Delete",
  "Delete the certificate",
  "Its key is erased. Browsers then get the hosts' earlier certificates, which they may not trust.",
  () => api.delete(path),
);

export function Certificate() {
  return (
    <Loaded query={useGet<Reply<"getCertificate">>(path)}>
      {({ certificate: c }) => (
        <Section
          boxed
          title="Certificate of the API and the web UI"
          description="All hosts serve it under its names. Their own IP addresses keep the cluster's certificate."
          actions={
            <>
              {c && (
                <Button variant="danger" onClick={remove.run}>
                  Delete
                </Button>
              )}
              <DialogButton variant="primary" dialog={<ReplaceDialog />}>
                Replace
              </DialogButton>
            </>
          }
        >
          {c && c.nodes_down.length > 0 && (
            <Notice tone="warn">
              These hosts are down, and serve it once they are back: {printable(c.nodes_down.join(", "))}.
            </Notice>
          )}
          {c?.warnings?.map((warning) => (
            <Notice key={warning} tone="warn">
              {printable(warning)}
            </Notice>
          ))}
          {c ? (
            <Properties
              items={[
                ["Names", <Certificates all={[c]} />],
                ["Issuer", printable(c.issuer)],
                ["Installed", <Time value={c.installed} />],
                ["SHA-256", <code>{c.fingerprint}</code>],
              ]}
            />
          ) : (
            <p>
              None is set. The hosts serve certificates of the cluster’s CA, or the files of their setting{" "}
              <code>api-cert</code>.
            </p>
          )}
        </Section>
      )}
    </Loaded>
  );
}
