// A new image takes the name of an old one only if the user says so.

import { api, getAll, withQuery } from "../../api/client";
import { refresh } from "../../api/query";
import { currentSession } from "../../auth/session";
import { CheckField, toast } from "../../components";
import { messageOf, nameOf, printable } from "../../format";
import { imagesUrl, type Image } from "./image";

const pollMillis = 2000;

export function ReplaceField() {
  return (
    <CheckField
      label="Replace the existing image"
      name="replace"
      hint="Once the new one is ready, an image with the same name is renamed and hidden. Its servers keep it. Keep this tab open until then."
    />
  );
}

/** Returns the images whose name a new one would make ambiguous. Without replace, it refuses them. */
export async function imagesToReplace(
  wanted: { name: string; visibility: string },
  replace: boolean,
): Promise<Image[]> {
  const project = currentSession()?.project.id;
  const all = await getAll<Image>(imagesUrl, "images"); // The API's filter cannot take every name.
  const old = all.filter(
    (i) =>
      i.name === wanted.name &&
      (i.owner === project || (i.visibility === "public" && wanted.visibility === "public")),
  );
  if (old.length > 0 && !replace) {
    throw new Error(
      `An image named ${printable(wanted.name)} already exists. Replace it, or choose another name.`,
    );
  }
  if (old.some((i) => i.visibility === "public") && wanted.visibility !== "public") {
    throw new Error(
      "The old image is public. Make the new one public too, so that other projects still find it.",
    );
  }
  return old;
}

async function becomesActive(id: string): Promise<boolean> {
  for (;;) {
    const all = await getAll<Image>(withQuery(imagesUrl, { id }), "images"); // A failed upload deletes it.
    const image = all.find((i) => i.id === id);
    if (image?.status === "active") return true;
    if (!image || image.status === "killed" || image.os_glance_failed_import) return false;
    await new Promise((resolve) => setTimeout(resolve, pollMillis));
  }
}

/** Renames and hides the old images once the new one is active. It continues on other pages of the UI. */
export async function replaceWhenActive(image: Image, old: Image[]): Promise<void> {
  if (old.length === 0) return;
  const finished = new AbortController();
  addEventListener("beforeunload", (event) => event.preventDefault(), { signal: finished.signal });
  try {
    if (!(await becomesActive(image.id))) return;
    for (const { id, name, created_at: created } of old) {
      const stamp = created.slice(0, 19).replace(/[-:]/g, "").replace("T", "-");
      const patch = [
        { op: "replace", path: "/name", value: `${name}-${stamp}` },
        { op: "replace", path: "/os_hidden", value: true },
      ];
      await api.patch(`${imagesUrl}/${id}`, patch, {
        "Content-Type": "application/openstack-images-v2.1-json-patch",
      });
    }
    toast(`Replaced image ${nameOf(image)}.`);
  } catch (error) {
    toast(`The old image ${nameOf(image)} could not be renamed. ${messageOf(error)}`, "bad");
  } finally {
    finished.abort();
    refresh();
  }
}
