import { useState } from "react";
import { api, keyManager, loadBalancer, UnknownOutcome } from "../../api/client";
import { Badge, FormDialog, Time, TextField, toast, type FormValues } from "../../components";
import { Lines } from "../../components/objects";
import { messageOf, parseTime, printable } from "../../format";
import { readKeyFile } from "../compute/publicKey";

export interface Certificate {
  names: string[];
  expires: string;
}

const warningDays = 30;

/** Shows the names and the expiry of a listener's certificates. */
export function Certificates({ all }: { all: Certificate[] }) {
  const [now] = useState(Date.now);
  const line = ({ names, expires }: Certificate) => {
    const days = (parseTime(expires).getTime() - now) / 86_400_000;
    return (
      <>
        {printable(names.join(", "))}{" "}
        <Badge tone={days < 0 ? "bad" : days < warningDays ? "warn" : "neutral"}>
          {days < 0 ? "expired" : "expires"}&nbsp;
          <Time value={expires} />
        </Badge>
      </>
    );
  };
  return <Lines items={all.map(line)} />;
}

/** The key manager's limit for one secret. */
const maxBytes = 32 * 1024;

export function CertificateFields() {
  return (
    <div className="field-row">
      <TextField
        label="Certificate"
        name="certificate"
        type="file"
        required
        hint="A PEM, DER, PKCS #7 or PKCS #12 file with the certificate and its chain."
      />
      <TextField
        label="Private key"
        name="key"
        type="file"
        hint="A PEM or DER file. Leave this empty if the certificate's file has the key."
      />
    </div>
  );
}

async function base64Of(blob: Blob): Promise<string> {
  return btoa(String.fromCharCode(...new Uint8Array(await blob.arrayBuffer())));
}

/** Converts a file in PEM or DER to PEM in UTF-8, so that it can be joined with another. */
async function pemOf(file: File, label: string): Promise<string> {
  const text = await readKeyFile(file);
  if (text.includes("-----BEGIN")) return `${text}\n`;
  return `-----BEGIN ${label}-----\n${await base64Of(file)}\n-----END ${label}-----\n`;
}

/**
 * Stores the form's certificate and key as a secret, and calls send with the listener's attribute that
 * names it. A listener keeps a copy, so the secret is deleted afterwards. Without a certificate, it only
 * calls send.
 */
export async function withCertificate<T>(
  v: FormValues,
  send: (attributes: object) => Promise<T>,
): Promise<T> {
  const certificate = v.file("certificate");
  if (!certificate) return send({});
  const key = v.file("key");
  if (certificate.size + (key?.size ?? 0) > maxBytes) {
    throw new Error("The certificate and its key are larger than 32 KiB.");
  }
  // The first key in a secret counts. A single file stays as it is, because it may be PKCS #12.
  const payload = key
    ? new Blob([await pemOf(key, "PRIVATE KEY"), await pemOf(certificate, "CERTIFICATE")])
    : certificate;
  const { secret_ref: ref } = await api.post<{ secret_ref: string }>(`${keyManager}/secrets`, {
    name: certificate.name,
    payload: await base64Of(payload),
    payload_content_type: "application/octet-stream",
    payload_content_encoding: "base64",
  });
  try {
    return await send({ default_tls_container_ref: ref });
  } catch (error) {
    // The next attempt names another secret, so the cluster cannot recognize it as a repetition.
    if (!(error instanceof UnknownOutcome)) throw error;
    throw new UnknownOutcome(error.failure, "Check that before you submit it again.");
  } finally {
    const id = ref.slice(ref.lastIndexOf("/") + 1);
    await api.delete(`${keyManager}/secrets/${id}`).catch((error: unknown) => {
      toast(`The secret ${id} is no longer needed, but was not deleted. ${messageOf(error)}`, "bad");
    });
  }
}

export function ReplaceCertificateDialog({ listenerId }: { listenerId: string }) {
  const submit = (v: FormValues) =>
    withCertificate(v, (listener) => api.put(`${loadBalancer}/listeners/${listenerId}`, { listener }));
  return (
    <FormDialog
      title="Replace certificate"
      submitLabel="Replace"
      success="Replaced the certificate."
      wide
      onSubmit={submit}
    >
      <p>Open connections continue.</p>
      <CertificateFields />
    </FormDialog>
  );
}
