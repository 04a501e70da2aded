import { useState } from "react";
import { api } from "../../api/client";
import { useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  CheckField,
  FormDialog,
  Loaded,
  Section,
  SelectField,
  Table,
  TextField,
  type FormValues,
} from "../../components";
import {
  confirmAction,
  DialogButton,
  Lines,
  lookUp,
  optionsOf,
  type ApiObject,
} from "../../components/objects";
import { nameOf } from "../../format";
import { labelledOptions } from "./balancerDialogs";
import { policiesUrl } from "./balancerParts";

interface Policy extends ApiObject {
  action: string;
  position: number;
  admin_state_up: boolean;
  redirect_pool_id: string | null;
  redirect_url: string | null;
  redirect_prefix: string | null;
}

interface Rule {
  type: string;
  compare_type: string;
  key: string | null;
  value: string;
  invert: boolean;
  admin_state_up: boolean;
}

interface Props {
  listener: ApiObject & { default_pool_id: string | null };
  pools: ApiObject[];
}

const actions: Record<string, string> = {
  REJECT: "Reject",
  REDIRECT_TO_URL: "Redirect to URL",
  REDIRECT_PREFIX: "Redirect to prefix",
  REDIRECT_TO_POOL: "Send to pool",
};

const subjects: Record<string, string> = {
  PATH: "Path",
  HOST_NAME: "Host name",
  FILE_TYPE: "File type",
  HEADER: "Header",
  COOKIE: "Cookie",
};

const comparisons: Record<string, string> = {
  STARTS_WITH: "starts with",
  EQUAL_TO: "equals",
  ENDS_WITH: "ends with",
  CONTAINS: "contains",
  REGEX: "matches",
};

function describeRule(rule: Rule): string {
  const words = [subjects[rule.type], rule.key, comparisons[rule.compare_type], rule.value];
  const text = words.filter(Boolean).join(" ");
  return `${rule.invert ? "Not: " : ""}${text}${rule.admin_state_up ? "" : " (disabled)"}`;
}

function Rules({ policy }: { policy: Policy }) {
  return (
    <Loaded query={useList<Rule>(`${policiesUrl}/${policy.id}/rules`, "rules")}>
      {(rules) =>
        rules.length > 0 ? <Lines items={rules.map(describeRule)} /> : "None, because it has no rule"
      }
    </Loaded>
  );
}

function AddPolicyDialog({ listener, pools }: Props) {
  const [subject, setSubject] = useState("PATH");
  const [action, setAction] = useState("REJECT");
  const submit = (v: FormValues) => {
    const rule = {
      type: subject,
      key: v.optional("key"),
      compare_type: v.text("comparison"),
      value: v.text("value"),
      invert: v.checked("invert"),
    };
    const l7policy = {
      listener_id: listener.id,
      name: v.text("name"),
      action,
      redirect_pool_id: v.optional("pool"),
      [action === "REDIRECT_PREFIX" ? "redirect_prefix" : "redirect_url"]: v.optional("url"),
      rules: [rule],
    };
    return api.post(policiesUrl, { l7policy });
  };
  return (
    <FormDialog title="Add policy" submitLabel="Add" wide onSubmit={submit}>
      <TextField label="Name" name="name" required />
      <div className="field-row">
        <SelectField
          label="Part of the request"
          options={labelledOptions(subjects)}
          value={subject}
          onChange={({ target }) => setSubject(target.value)}
        />
        {["HEADER", "COOKIE"].includes(subject) && (
          <TextField label={`${subjects[subject]} name`} name="key" required />
        )}
        <SelectField label="Comparison" name="comparison" options={labelledOptions(comparisons)} />
        <TextField label="Value" name="value" required maxLength={255} />
      </div>
      <CheckField label="Apply it to the requests that do not match" name="invert" />
      <div className="field-row">
        <SelectField
          label="Action"
          options={labelledOptions(actions)}
          value={action}
          onChange={({ target }) => setAction(target.value)}
        />
        {action === "REDIRECT_TO_POOL" ? (
          <SelectField label="Pool" name="pool" options={optionsOf(pools)} required />
        ) : (
          action !== "REJECT" && <TextField label="URL" name="url" type="url" required />
        )}
      </div>
    </FormDialog>
  );
}

/** The L7 policies of a listener that speaks HTTP. */
export function PolicySection({ listener, pools }: Props) {
  const { canWrite } = useSession();
  const policies = useList<Policy>(`${policiesUrl}?listener_id=${listener.id}`, "l7policies");
  const title = `Policies of ${nameOf(listener)}`;
  const targetOf = (p: Policy) =>
    p.redirect_pool_id ? nameOf(lookUp(pools, p.redirect_pool_id)) : (p.redirect_url ?? p.redirect_prefix);
  return (
    <Section
      title={title}
      description="Rejections come first, then redirects, then other pools, each by position."
      actions={
        <DialogButton dialog={<AddPolicyDialog listener={listener} pools={pools} />}>Add policy</DialogButton>
      }
    >
      <Loaded query={policies}>
        {(rows) => (
          <Table
            label={title}
            rows={[...rows].sort((a, b) => a.position - b.position)}
            empty={
              listener.default_pool_id
                ? "All requests go to the listener's pool."
                : "The listener has no pool and no policy, so all requests fail."
            }
            actions={(p) => [
              canWrite &&
                confirmAction("Delete", "Delete policy", `Stop applying the policy ${nameOf(p)}?`, () =>
                  api.delete(`${policiesUrl}/${p.id}`),
                ),
            ]}
            columns={[
              { title: "Name", cell: (p) => `${nameOf(p)}${p.admin_state_up ? "" : " (disabled)"}` },
              { title: "Requests", cell: (p) => <Rules policy={p} /> },
              { title: "Action", cell: (p) => `${actions[p.action]} ${targetOf(p) ?? ""}` },
              { title: "Position", optional: true, numeric: true, cell: (p) => p.position },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
