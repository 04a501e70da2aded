import { useState } from "react";
import { api, compute } from "../../api/client";
import { useSession } from "../../auth/session";
import {
  CopyBlock,
  FormDialog,
  InfoDialog,
  Loaded,
  Notice,
  openDialog,
  Page,
  Table,
  TextAreaField,
  TextField,
  type FormValues,
} from "../../components";
import { DialogButton, useDeleteAction } from "../../components/objects";
import { messageOf, nameOf } from "../../format";
import { useKeyPairs, type KeyPair } from "./lists";
import { openSshKey, readKeyFile } from "./publicKey";

const keysUrl = `${compute}/os-keypairs`;

export function AddKeyDialog({ name }: { name?: string }) {
  const [key, setKey] = useState("");
  const [fileError, setFileError] = useState<string>();
  const load = async (file?: File) => {
    if (!file) return;
    setFileError(undefined);
    try {
      setKey(openSshKey(await readKeyFile(file)));
    } catch (error) {
      setKey("");
      setFileError(messageOf(error));
    }
  };
  const submit = async (v: FormValues) => {
    setFileError(undefined);
    await api.post(keysUrl, { keypair: { name: v.text("name"), public_key: openSshKey(key) } });
  };
  return (
    <FormDialog title="Add SSH key" submitLabel="Add" onSubmit={submit}>
      <TextField label="Name" name="name" required defaultValue={name} />
      <TextAreaField
        label="Public key"
        required
        placeholder="ssh-ed25519 AAAA…"
        value={key}
        onChange={({ target }) => setKey(target.value)}
        hint={
          <>
            It is usually in <code>~/.ssh/id_ed25519.pub</code>. If you have none, run{" "}
            <code>ssh-keygen -t ed25519</code>.
          </>
        }
      />
      <TextField
        label="Or read it from a file"
        type="file"
        onChange={({ target }) => void load(target.files?.[0])}
      />
      {fileError && <Notice tone="bad">{fileError}</Notice>}
    </FormDialog>
  );
}

function showKey(key: KeyPair) {
  openDialog(
    <InfoDialog title="Public key" wide>
      <CopyBlock label="Public key" text={key.public_key.trim()} />
    </InfoDialog>,
  );
}

export default function KeyPairs() {
  const { canWrite } = useSession();
  const deleteAction = useDeleteAction("SSH key", "keys");
  return (
    <Page
      title="SSH keys"
      description="Your public keys, in every project. A new server lets you log in with the key that you choose for it."
      actions={
        <DialogButton variant="primary" dialog={<AddKeyDialog />}>
          Add SSH key
        </DialogButton>
      }
    >
      <Loaded query={useKeyPairs()}>
        {(keys) => (
          <Table
            label="SSH keys"
            rows={keys.map(({ keypair }) => ({ ...keypair, id: keypair.name }))}
            empty="You have no keys. Most cloud images have no password, so you need a key to log in."
            actions={(key) => [
              { label: "Show public key", run: () => showKey(key) },
              canWrite &&
                deleteAction(
                  `${keysUrl}/${encodeURIComponent(key.name)}`,
                  key,
                  "Servers that have the key still accept it.",
                ),
            ]}
            columns={[
              { title: "Name", cell: nameOf },
              {
                title: "Type",
                cell: (key) => (key.type === "ssh" ? key.public_key.trim().split(/\s/)[0] : key.type),
              },
              { title: "Fingerprint", optional: true, cell: (key) => <code>{key.fingerprint}</code> },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
