// The steps that create what a server needs.

import { Link } from "react-router";
import { FormDialog, Notice } from "../../components";
import { lookUp, ObjectLink, type ApiObject } from "../../components/objects";
import { count } from "../../format";
import { DefaultFlavorsDialog } from "../compute/flavorDialogs";
import { AddKeyDialog } from "../compute/KeyPairs";
import { CatalogDialog, ImportDialog, UploadDialog } from "../images/addDialogs";
import { isBootable } from "../images/image";
import { Uploads } from "../images/uploads";
import { externalNetworkOf, externalNetworks, interfacesOf } from "../networks/model";
import { CreateNetworkDialog, NoBridge, ProviderNetworkDialog } from "../networks/networkDialogs";
import { CreateRouterDialog, GatewayDialog } from "../networks/routerDialogs";
import { createPrivateNetwork } from "../servers/create/catalog";
import { serverNetworks, type Facts } from "./facts";
import type { Step } from "./Step";

/** Names one object, or links to the list of several. */
function Found({ area, kind, objects }: { area: string; kind: string; objects: ApiObject[] }) {
  const [first] = objects;
  if (first && objects.length === 1)
    return (
      <>
        the {kind} <ObjectLink area={area} object={first} />
      </>
    );
  return <Link to={`/${area}`}>{count(objects.length, kind)}</Link>;
}

export function networkStep(facts: Facts): Step {
  const title = "Network";
  const networks = serverNetworks(facts);
  if (networks.length > 0) {
    return {
      title,
      done: true,
      text: (
        <>
          Servers can use <Found area="networks" kind="network" objects={networks} />.
        </>
      ),
    };
  }
  return {
    title,
    done: false,
    text: "A private network with a subnet gives your servers their addresses.",
    buttons: [["Create network", <CreateNetworkDialog name="private" />]],
  };
}

export function externalStep(facts: Facts): Step {
  const { n, isAdmin, hasBridge } = facts;
  const step = { title: "External access", done: false, optional: true };
  const networks = serverNetworks(facts);
  const reached = networks
    .map((net) =>
      net["router:external"] || net["kilonova:unmanaged"] ? net.id : externalNetworkOf(net.id, n),
    )
    .find(Boolean);
  if (reached) {
    return {
      ...step,
      done: true,
      text: (
        <>
          Servers reach the outside through{" "}
          <ObjectLink area="networks" object={lookUp(n.networks, reached)} />.
        </>
      ),
    };
  }
  if (externalNetworks(n).length > 0) {
    const router = n.routers.find((r) => interfacesOf(r, n).length > 0);
    const text = "A router connects your network to the external network, and makes floating IPs possible.";
    if (networks.length === 0) return { ...step, text: `${text} Create the network first.` };
    if (!router && networks.every((net) => net.project_id !== facts.projectId)) {
      const dialog = (
        <FormDialog
          title="Create network and router"
          submitLabel="Create"
          onSubmit={() => createPrivateNetwork(facts.projectId)}
        >
          <p>The project gets a private network with a subnet, and a router to the external network.</p>
        </FormDialog>
      );
      return { ...step, text, buttons: [["Create network and router", dialog]] };
    }
    return {
      ...step,
      text,
      buttons: [
        router
          ? ["Set gateway", <GatewayDialog router={router} n={n} />]
          : ["Create router", <CreateRouterDialog name="gateway" connect />],
      ],
    };
  }
  if (isAdmin && !hasBridge)
    return {
      ...step,
      text: (
        <>
          <NoBridge /> Until then, you reach servers through their consoles.
        </>
      ),
    };
  return {
    ...step,
    needsAdmin: !isAdmin,
    text: "An external network and a router connect your servers to your own network, and through it to the internet.",
    buttons: [isAdmin && ["Create external network", <ProviderNetworkDialog name="public" />]],
  };
}

export function imageStep({ images, isAdmin }: Facts): Step {
  // The first image is for the projects that come later too.
  const visibility = isAdmin ? "public" : "private";
  const title = "Image";
  const ready = images.filter(isBootable);
  if (ready.length > 0) {
    return {
      title,
      done: true,
      text: (
        <>
          Servers can boot from <Found area="images" kind="image" objects={ready} />.
        </>
      ),
      details: <Uploads />,
    };
  }
  const importing = images.filter((image) => image.status === "importing");
  const failed = images.filter((image) => image.os_glance_failed_import);
  return {
    title,
    done: false,
    busy: importing.length > 0 || images.some((image) => image.status === "saving"),
    text: "The operating system that a server boots. Pick a well-known cloud image, or bring your own.",
    buttons: [
      ["Add cloud image", <CatalogDialog />],
      ["Upload file", <UploadDialog visibility={visibility} />],
      ["Import from URL", <ImportDialog visibility={visibility} />],
    ],
    details: (
      <>
        <Uploads />
        {importing.map((image) => (
          <Notice key={image.id} tone="busy">
            A node is downloading <ObjectLink area="images" object={image} />. You can continue with the next
            steps.
          </Notice>
        ))}
        {failed.map((image) => (
          <Notice key={image.id} tone="bad">
            The import of <ObjectLink area="images" object={image} /> failed. {image.os_glance_failed_import}
          </Notice>
        ))}
      </>
    ),
  };
}

export function flavorStep({ flavors, isAdmin }: Facts): Step {
  const title = "Flavors";
  if (flavors.length > 0) {
    return {
      title,
      done: true,
      text: (
        <>
          You can choose from <Link to="/flavors">{count(flavors.length, "flavor")}</Link>.
        </>
      ),
    };
  }
  return {
    title,
    done: false,
    needsAdmin: !isAdmin,
    text: "The sizes that a server can have: its vCPUs, memory and disk.",
    buttons: [isAdmin && ["Add default flavors", <DefaultFlavorsDialog />]],
  };
}

export function keyStep({ keys, userName }: Facts): Step {
  const title = "SSH key";
  if (keys.length > 0)
    return {
      title,
      done: true,
      text: (
        <>
          You have <Link to="/keys">{count(keys.length, "key")}</Link>.
        </>
      ),
    };
  return {
    title,
    done: false,
    text: "Most cloud images have no password. You log in with your SSH key.",
    // Nova allows only these characters in the name of a key.
    buttons: [["Add SSH key", <AddKeyDialog name={userName.replace(/[^\w -]/g, "-")} />]],
  };
}
