// The guide from an empty cluster to a running server. It keeps no state: the API says what is done.

import { cluster, compute } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import type { Reply } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Loaded, Notice, Page } from "../../components";
import { together } from "../../components/objects";
import { nameOf } from "../../format";
import { schedulesUrl, type Schedule } from "../backups/backup";
import { useFlavors, useKeyPairs } from "../compute/lists";
import { useImages } from "../images/image";
import { useRouting } from "../networks/model";
import { usePhysicalNetworks } from "../networks/networkDialogs";
import { useSecurityGroups } from "../networks/securityRules";
import { useQuota } from "../servers/create/quota";
import { useServerOptions } from "../volumes/volume";
import { accessStep } from "./accessStep";
import type { Facts, Server } from "./facts";
import { protectStep } from "./protectStep";
import { quotaStep } from "./quotaStep";
import { recycleBinStep } from "./recycleBinStep";
import { serverStep } from "./serverStep";
import { externalStep, flavorStep, imageStep, keyStep, networkStep } from "./setupSteps";
import { Steps } from "./Step";

const steps = [
  networkStep,
  externalStep,
  imageStep,
  flavorStep,
  keyStep,
  accessStep,
  quotaStep,
  protectStep,
  recycleBinStep,
  serverStep,
];

export default function Start() {
  const { isAdmin, canWrite, project, user } = useSession();
  const physical = usePhysicalNetworks();
  const reserve = useGet<Reply<"getCheck">>(isAdmin && `${cluster}/check`).data?.reserve;
  const query = together(
    useRouting(project.id),
    useImages(poll.fast),
    useFlavors(),
    useKeyPairs(),
    useSecurityGroups(project.id),
    useGet<{ servers: Server[] }>(`${compute}/servers/detail?limit=1`, { every: poll.fast }),
    isAdmin ? physical : { ...physical, data: [], dataUpdatedAt: Infinity },
    useQuota(),
    useServerOptions(),
    useList<Schedule>(schedulesUrl, "backup_schedules"),
  );
  return (
    <Page
      title="First steps"
      description={`From an empty cluster to a running server in the project ${nameOf(project)}.`}
    >
      {!canWrite && (
        <Notice>Your role can only read. A member or an administrator can take these steps.</Notice>
      )}
      <Loaded query={query}>
        {([n, images, flavors, keys, groups, { servers }, bridges, quota, options, schedules]) => {
          const backsUpAllProjects = schedules.some((s) => s.enabled && s.all_projects);
          const facts: Facts = {
            isAdmin,
            projectId: project.id,
            projectName: project.name,
            quota,
            recycleBinSeconds: options.recycle_bin_seconds,
            backsUpAllProjects,
            suggestsHa: !!options.default_ha || (backsUpAllProjects && !!reserve?.nodes),
            userName: user.name,
            n,
            hasBridge: bridges.length > 0,
            images: images.filter((i) => !isAdmin || i.visibility === "public" || i.owner === project.id),
            flavors,
            keys: keys.map(({ keypair }) => keypair).filter((key) => key.type === "ssh"),
            defaultGroup: groups.find((group) => group.name === "default"),
            server: servers[0],
          };
          return <Steps steps={steps.flatMap((step) => step(facts) ?? [])} />;
        }}
      </Loaded>
    </Page>
  );
}
