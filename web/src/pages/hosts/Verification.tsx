// Tests the cluster on its own hardware, and downloads a support bundle.

import { api, cluster, download } from "../../api/client";
import { useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  Badge,
  Button,
  FormDialog,
  Message,
  Notice,
  openDialog,
  perform,
  Section,
  SelectField,
  Table,
  Time,
  type Tone,
} from "../../components";
import { printable } from "../../format";

type Report = Schemas["Verification"];
type Finding = Report["findings"][number];

const verificationUrl = `${cluster}/verification`;

const tones: Record<string, Tone> = { ok: "good", warning: "warn", failed: "bad" };

const outcomes: Record<string, [Tone, string]> = {
  passed: ["good", "No check failed in the verification of"],
  failed: ["bad", "Checks failed in the verification of"],
  cancelled: ["neutral", "Somebody cancelled the verification of"],
};

export function Verification({ hosts }: { hosts: string[] }) {
  const report = useGet<{ verification: Report | null }>(verificationUrl).data?.verification;
  const cancel = () =>
    perform(() => api.post(`${verificationUrl}/cancel`), "The verification is cleaning up.");
  return (
    <Section
      title="Verification"
      description="Tests disks, links, migrations and a backup with a small guest on every host."
      actions={
        <>
          {report?.state === "running" ? (
            <Button onClick={cancel}>Cancel verification</Button>
          ) : (
            <Button onClick={() => openDialog(<VerifyDialog hosts={hosts} />)}>Verify cluster</Button>
          )}
          <Button onClick={() => perform(downloadBundle, "Saved the support bundle of this page’s host.")}>
            Download support bundle
          </Button>
        </>
      }
    >
      {report && <Findings report={report} />}
    </Section>
  );
}

function Findings({ report }: { report: Report }) {
  const [tone, text] = outcomes[report.state] ?? ["busy", `${printable(report.step ?? "")}. It began`];
  const rows = report.findings.map((finding, index) => ({ ...finding, id: String(index) }));
  return (
    <>
      {report.asks ? (
        <Notice tone="warn">{printable(report.step ?? "")}</Notice>
      ) : (
        <Notice tone={tone}>
          {text} <Time value={report.started} />.
        </Notice>
      )}
      <Table
        label="Findings"
        rows={rows}
        empty="No check has ended yet."
        columns={[
          { title: "Result", cell: (f) => <Badge tone={tones[f.result] ?? "neutral"}>{f.result}</Badge> },
          { title: "Check", cell: (f) => printable(`${f.check}, ${f.subject}`) },
          { title: "Finding", cell: (f) => <Detail finding={f} /> },
        ]}
      />
    </>
  );
}

function Detail({ finding: { detail, cure } }: { finding: Finding }) {
  return (
    <>
      <Message text={printable(detail)} />
      {cure && <div className="muted">{printable(cure)}</div>}
    </>
  );
}

function VerifyDialog({ hosts }: { hosts: string[] }) {
  return (
    <FormDialog
      title="Verify cluster"
      submitLabel="Verify"
      onSubmit={(v) => api.post(verificationUrl, { verification: { failover: v.text("failover") } })}
    >
      <p>
        The test guests run in a scratch project, which is deleted afterwards. On each provider network, each
        broadcasts two frames a second for up to a minute.
      </p>
      <p>
        Each link and pool is fully loaded for about two seconds. Other servers are not disturbed otherwise.
      </p>
      <SelectField
        label="Also test a power cut"
        name="failover"
        hint="You will be asked to cut this host’s power. It must run no server, and must not be the host that serves this page."
        options={[{ value: "", label: "No" }, ...hosts.map((name) => ({ value: name, label: name }))]}
      />
    </FormDialog>
  );
}

const downloadBundle = () => download(`${cluster}/support-bundle`);
