import type { ReactNode } from "react";
import { Badge } from "../../components";
import { DialogButton } from "../../components/objects";
import "./start.css";

export interface Step {
  title: string;
  done: boolean;
  /** A server can be created without it. */
  optional?: boolean;
  /** The user's role cannot complete it. */
  needsAdmin?: boolean;
  /** Something that the user started is under way. */
  busy?: boolean;
  text: ReactNode;
  /** The first button is the usual way to complete the step. */
  buttons?: ([label: string, dialog: ReactNode] | false)[];
  /** Shown below the text, at the full width. */
  details?: ReactNode;
}

function StepBadge({ step }: { step: Step }) {
  if (step.done) return <Badge tone="good">Done</Badge>;
  if (step.busy) return <Badge tone="busy">In progress</Badge>;
  if (step.needsAdmin) return <Badge tone="warn">Needs an administrator</Badge>;
  return step.optional && <Badge>Optional</Badge>;
}

function buttonsOf(step: Step) {
  return (step.buttons ?? []).filter((button) => !!button);
}

/** Shows the steps in order. The first one that the user can work on has the primary button. */
export function Steps({ steps }: { steps: Step[] }) {
  const open = steps.filter((step) => !step.busy && buttonsOf(step).length > 0);
  // An optional step that the user has passed over is no longer the next one.
  const lastDone = steps.findLastIndex((step) => step.done);
  const next = open.find((step) => !step.optional || steps.indexOf(step) > lastDone);
  return (
    <ol className="steps">
      {steps.map((step, i) => (
        <li key={step.title} aria-label={step.title} className={step.done ? "done" : undefined}>
          <span className="step-number" aria-hidden="true">
            {step.done ? "✓" : i + 1}
          </span>
          <div className="stack">
            <div className="section-head">
              <div>
                <div className="row">
                  <h2>{step.title}</h2>
                  <StepBadge step={step} />
                </div>
                <p className="muted">{step.text}</p>
              </div>
              <div className="row">
                {buttonsOf(step).map(([label, dialog], j) => (
                  <DialogButton
                    key={label}
                    variant={step === next && j === 0 ? "primary" : "secondary"}
                    dialog={dialog}
                  >
                    {label}
                  </DialogButton>
                ))}
              </div>
            </div>
            {step.details}
          </div>
        </li>
      ))}
    </ol>
  );
}
