// Sets up what the cluster's protection lacks. The cluster plans it, as for "kilonova cluster protect".

import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, cluster } from "../../api/client";
import type { Reply, Schemas } from "../../api/schemas";
import {
  Badge,
  CopyBlock,
  FormDialog,
  InfoDialog,
  Loaded,
  Message,
  Notice,
  openDialog,
  TextField,
  type FormValues,
} from "../../components";
import { together } from "../../components/objects";
import { printable } from "../../format";
import { useTargets } from "../backups/backup";
import { LocationFields, locationOf } from "../backups/targetDialogs";
import { FirstMail, mailUrl } from "../settings/Mail";
import "./protection.css";

type Plan = Schemas["ProtectPlan"];
type Step = Schemas["ProtectStep"];

/** The steps that the cluster can leave out if they are blocked. */
const optionalSteps = ["state"];

async function send(request: Schemas["ProtectRequest"]): Promise<Plan> {
  const protect = { ...request, time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone };
  return (await api.post<Reply<"postProtect">>(`${cluster}/protect`, { protect })).plan;
}

function Steps({ steps, done = false }: { steps: Step[]; done?: boolean }) {
  const badge = ({ action }: Step) => {
    if (action === "keep") return <Badge>Exists</Badge>;
    if (action === "add") return <Badge tone={done ? "good" : "busy"}>{done ? "Added" : "Add"}</Badge>;
    return <Badge tone="warn">Left out</Badge>;
  };
  return (
    <ul className="protect-steps" aria-label="Plan">
      {steps.map((step) => (
        <li key={step.name}>
          {badge(step)}
          <p>
            <Message text={printable(step.text)} />
          </p>
        </li>
      ))}
    </ul>
  );
}

function ResultDialog({ plan }: { plan: Plan }) {
  return (
    <InfoDialog title="Protection is set up">
      {plan.recovery_key && (
        <>
          <p>
            Store this key outside the cluster. If the cluster is lost, only the key can read the backups.
          </p>
          <CopyBlock label="Recovery key" text={plan.recovery_key} />
        </>
      )}
      {plan.warning && <Notice tone="warn">{plan.warning}</Notice>}
      {plan.mail_id && <FirstMail added={{ id: plan.mail_id, last_error: "", first_mail_pending: true }} />}
      <Steps steps={plan.steps} done />
    </InfoDialog>
  );
}

function MailFields() {
  const [wanted, setWanted] = useState(false);
  return (
    <>
      <TextField
        name="to"
        label="Mail alerts to"
        placeholder="ops@example.com"
        hint="Optional. Separate addresses with commas."
        onChange={({ target }) => setWanted(target.value.trim() !== "")}
      />
      {wanted && (
        <>
          <TextField name="server" label="Mail server" required placeholder="smtp.example.com" />
          <div className="field-row">
            <TextField name="user" label="User" hint="Optional" />
            <TextField name="password" label="Password" type="password" autoComplete="new-password" />
          </div>
        </>
      )}
    </>
  );
}

function mailOf(v: FormValues): Schemas["NewWebhook"] | undefined {
  const to = v.optional("to");
  if (!to) return undefined;
  const mail = { to: [to], user: v.optional("user") };
  return { name: "", url: mailUrl(v.text("server")), mail, secret: v.raw("password") || undefined };
}

export function ProtectDialog() {
  const preview = useQuery({ queryKey: ["protect"], queryFn: () => send({ dry_run: true }), gcTime: 0 });
  const query = together(preview, useTargets());
  const [plan, targets] = query.data ?? [];
  const needsTarget = !targets?.some((target) => !target.read_only);
  const submit = async (v: FormValues) => {
    const blocked = plan?.steps.filter(({ action }) => action === "blocked").map(({ name }) => name);
    const skip = blocked?.filter((name) => optionalSteps.includes(name));
    const result = await send({ ...(needsTarget && locationOf(v)), mail: mailOf(v), skip });
    openDialog(<ResultDialog plan={result} />);
  };
  return (
    <FormDialog title="Protect the cluster" submitLabel="Protect" disabled={!plan} wide onSubmit={submit}>
      <Loaded query={query}>
        {([{ steps }]) => {
          const needsMail = steps.some(({ name, action }) => name === "mail" && action === "skip");
          const asked = [needsTarget && "target", needsMail && "mail"];
          return (
            <>
              {needsTarget && <LocationFields autoFocus />}
              {needsMail && <MailFields />}
              <Steps steps={steps.filter(({ name }) => !asked.includes(name))} />
            </>
          );
        }}
      </Loaded>
    </FormDialog>
  );
}
