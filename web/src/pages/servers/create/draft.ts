// The values of the create form: what the user has entered, on top of defaults that follow from it.
// The entered part is kept in the tab until the server is created, the form is cancelled or the user logs out.

import { useState } from "react";
import { useSearchParams } from "react-router";
import { currentSession, onSessionChange, scopeOf, useSession } from "../../../auth/session";
import { useServerOptions } from "../../volumes/volume";
import { isInstaller, leastDiskOf, type Flavor, type Image } from "../choices";
import { haKey, isTrue } from "../server";
import { newNetwork, type Catalog } from "./catalog";
import { imageIdOf, isWindows, type Order } from "./order";

type Draft = Partial<Order>;

const prefix = "kilonova.server-draft.";

// User data can hold secrets.
onSessionChange(() => {
  if (currentSession()) return;
  for (const key of Object.keys(sessionStorage)) if (key.startsWith(prefix)) sessionStorage.removeItem(key);
});

/** Reads a stored draft, without the choices that no longer exist. */
function restore(key: string, offer: Catalog): Draft {
  const draft = JSON.parse(sessionStorage.getItem(key) ?? "{}") as Draft;
  const { images, volumes, flavors, serverGroups, templates, networks } = offer;
  const lists = {
    image: images,
    iso: images,
    drivers: images,
    volume: volumes,
    flavor: flavors,
    template: templates,
    otherFlavor: flavors,
    otherNetwork: networks,
    serverGroup: serverGroups,
  };
  for (const field of Object.keys(lists) as (keyof typeof lists)[]) {
    if (draft[field] && !lists[field].some(({ id }) => id === draft[field])) draft[field] = "";
  }
  if (!networks.some(({ id }) => id === newNetwork) && draft.networks?.includes(newNetwork))
    delete draft.networks;
  if (draft.key && !offer.keys.includes(draft.key)) delete draft.key;
  return draft;
}

/** A link can come from anybody, so only the IDs that the form offers are taken from it. */
function linked(params: URLSearchParams, offer: Catalog): Draft {
  const image = offer.images.find(({ id }) => id === params.get("image"));
  const volume = offer.volumes.find(({ id }) => id === params.get("volume"));
  const template = offer.templates.find(({ id }) => id === (params.get("template") ?? params.get("image")));
  if (template || params.has("template")) return { intent: "template", template: template?.id ?? "" };
  if (params.has("volume")) return { intent: "volume", volume: volume?.id ?? "" };
  if (image && isInstaller(image)) return { intent: "iso", iso: image.id };
  return params.has("image") ? { intent: "image", image: image?.id ?? "" } : {};
}

/** What Windows 11 requires, and what most other systems need although their images state no minimum. */
const windowsSize = { vcpus: 2, ram: 4096, disk: 64 };
const usualSize = { vcpus: 1, ram: 1024, disk: 1 };

function defaultFlavor(flavors: Flavor[], image: Image | undefined, windows: boolean): Flavor | undefined {
  const wanted = windows ? windowsSize : usualSize;
  const fitting = flavors.filter((f) => f.disk >= leastDiskOf(image) && f.ram >= (image?.min_ram ?? 0));
  const enough = fitting.find((f) => f.vcpus >= wanted.vcpus && f.ram >= wanted.ram && f.disk >= wanted.disk);
  return enough ?? fitting.at(-1);
}

/** Prefers a network with a router to the outside, and then one that the operator shares. */
function defaultNetwork({ networks, gateways }: Catalog) {
  return networks.find(({ id }) => gateways[id]) ?? networks.find(({ shared }) => shared) ?? networks[0];
}

/** A flavor can turn high availability on, or decline the default of the project. */
function haDefaultOf(flavor: Flavor | undefined, byProject: boolean): Order["haDefaultOf"] {
  const specs = flavor?.extra_specs ?? {};
  if (specs[haKey]) return isTrue(specs[haKey]) ? "flavor" : undefined;
  return byProject && !isTrue(specs["kilonova:disposable"]) ? "project" : undefined;
}

/** Defaults come from the first offer, so that they do not change while the user looks at them. */
function complete(draft: Draft, first: Catalog, offer: Catalog, haByProject: boolean): Order {
  const pick = <T>(choose: (catalog: Catalog) => T | undefined) => choose(first) ?? choose(offer);
  const cloudImage = pick(({ images }) => images.find((i) => !isInstaller(i)));
  const installer = pick(({ images }) => images.find(isInstaller));
  const onlyInstallers = first.images.length > 0 && first.images.every(isInstaller);
  const source = {
    intent: draft.intent ?? (onlyInstallers ? "iso" : "image"),
    image: draft.image ?? cloudImage?.id ?? "",
    iso: draft.iso ?? installer?.id ?? "",
  };
  const image = offer.images.find(({ id }) => id === imageIdOf(source));
  const windows = isWindows(image) || (source.intent === "iso" && !!draft.windows);
  const net = pick(defaultNetwork);
  const flavor = draft.flavor ?? pick(({ flavors }) => defaultFlavor(flavors, image, windows))?.id ?? "";
  const chosenFlavor = offer.flavors.find(({ id }) => id === flavor);
  const haDefault = haDefaultOf(chosenFlavor, haByProject);
  return {
    ...{ name: "", count: "1", volume: "", original: "", snapshot: "", saved: "", backup: "" },
    ...{
      size: {},
      volumeType: "",
      drivers: "",
      fixedIp: "",
      securityGroups: [],
      dataVolume: "",
      backups: false,
    },
    ...{ userData: "", serverGroup: "", zone: "", host: "", tags: "", pool: "" },
    ...{ template: pick(({ templates }) => templates[0])?.id ?? "", otherFlavor: "", otherNetwork: "" },
    floating: Number(draft.count ?? 1) <= 1,
    storage: "local",
    timeZone: Intl.DateTimeFormat().resolvedOptions().timeZone,
    volumeSize: String(Math.max(leastDiskOf(image), windows ? windowsSize.disk : 20)),
    firmware: windows && !isWindows(image) ? "secure" : "",
    networks: net ? [net.id] : [],
    key: pick(({ keys }) => keys[0]) ?? "",
    ...draft,
    ...source,
    windows,
    flavor,
    ha: draft.ha ?? !!haDefault,
    haDefaultOf: haDefault,
  };
}

export function useOrder(offer: Catalog) {
  const key = prefix + scopeOf(useSession());
  const [params, setParams] = useSearchParams();
  const [first] = useState(offer);
  const haByProject = !!useServerOptions().data?.default_ha;
  const [restored, setRestored] = useState(() => sessionStorage.getItem(key) !== null);
  const [draft, setDraft] = useState<Draft>(() => ({ ...restore(key, offer), ...linked(params, offer) }));
  const forget = () => sessionStorage.removeItem(key);
  return {
    order: complete(draft, first, offer, haByProject),
    /** Whether the values are from an earlier visit. */
    restored,
    set(change: Draft) {
      setDraft({ ...draft, ...change });
      sessionStorage.setItem(key, JSON.stringify({ ...draft, ...change }));
      // After a reload, the link would replace what the user has chosen since.
      if (params.size > 0) setParams({}, { replace: true });
    },
    forget,
    reset() {
      forget();
      setDraft({});
      setRestored(false);
    },
  };
}
