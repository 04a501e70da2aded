import { ApiError } from "../../api/client";
import { useSession } from "../../auth/session";
import { LinkButton, Section } from "../../components";

/** Explains a 503, with which a node refuses reads while it has no quorum. */
export function NoQuorum({ error }: { error: Error | null }) {
  if (!(error instanceof ApiError) || error.status !== 503) return null;
  return (
    <Section boxed title="No quorum">
      <p>
        This node cannot reach a majority of the cluster's voters, so it can neither show the current state
        nor change it. If the whole cluster has no quorum, HA servers may be frozen or stopped until it
        returns, and other servers keep running.
      </p>
    </Section>
  );
}

export function FirstSteps({ subject }: { subject: "cluster" | "project" }) {
  const { canWrite } = useSession();
  return (
    <Section
      boxed
      title={`This ${subject} has no servers yet`}
      description={
        canWrite
          ? "The guide sets up a network, an image and an SSH key, and starts the first server."
          : "A member of the project can create the first one."
      }
      actions={
        canWrite && (
          <LinkButton variant="primary" to="/start">
            First steps
          </LinkButton>
        )
      }
    >
      {null}
    </Section>
  );
}
