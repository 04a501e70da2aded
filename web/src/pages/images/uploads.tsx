// Uploads of image data. They continue while the user visits other pages of the UI.

import { api, ApiError, errorMessage } from "../../api/client";
import { refresh } from "../../api/query";
import { useSession, validToken } from "../../auth/session";
import { Button, Notice, toast } from "../../components";
import { createStore } from "../../components/store";
import { bytes, messageOf, nameOf } from "../../format";
import { imagesUrl, type Image } from "./image";
import "./uploads.css";

interface Upload {
  image: Image;
  sent: number;
  size: number;
  cancel: () => void;
  failure?: string;
}

const uploads = createStore<Upload[]>([]);

function update(image: Image, change: Partial<Upload>) {
  uploads.set(uploads.get().map((upload) => (upload.image === image ? { ...upload, ...change } : upload)));
}

function forget(image: Image) {
  uploads.set(uploads.get().filter((upload) => upload.image !== image));
}

/** Resolves to false if the user cancels. It uses XMLHttpRequest because fetch reports no progress. */
function sendFile(image: Image, file: File, token: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    uploads.set([...uploads.get(), { image, sent: 0, size: file.size, cancel: () => xhr.abort() }]);
    xhr.upload.onprogress = ({ loaded }) => update(image, { sent: loaded });
    xhr.onabort = () => resolve(false);
    xhr.onerror = () => reject(new Error("The connection was lost, or the file could not be read."));
    xhr.onload = () => {
      if (xhr.status < 300) resolve(true);
      else reject(new Error(errorMessage(xhr.status, xhr.responseText)));
    };
    xhr.open("PUT", `${imagesUrl}/${image.id}/file`);
    xhr.setRequestHeader("X-Auth-Token", token);
    xhr.setRequestHeader("Accept", "application/json");
    xhr.setRequestHeader("Content-Type", "application/octet-stream");
    xhr.send(file);
  });
}

/** Deletes an image that got no data. The upload's token also works after a change of project. */
async function discard(image: Image, token: string): Promise<void> {
  const url = `${imagesUrl}/${image.id}`;
  const options = { method: "DELETE", headers: { "X-Auth-Token": token }, keepalive: true };
  if ((await fetch(url, options).catch(() => undefined))?.ok) return;
  await api.delete(url).catch((error: unknown) => {
    if (error instanceof ApiError && error.status === 404) return;
    toast(`The empty image ${nameOf(image)} could not be deleted. ${messageOf(error)}`, "bad");
  });
}

/** Whether the user is on a page that shows the uploads. Elsewhere, a toast reports the result. */
function isShown(): boolean {
  return !!document.querySelector(".uploads");
}

async function run(image: Image, file: File, token: string) {
  const finished = new AbortController();
  addEventListener("beforeunload", (event) => event.preventDefault(), { signal: finished.signal });
  addEventListener("pagehide", () => void discard(image, token), { signal: finished.signal });
  try {
    const complete = await sendFile(image, file, token).finally(() => finished.abort());
    if (!complete) await discard(image, token);
    if (!complete) toast("The upload was cancelled.");
    else if (!isShown()) toast(`Uploaded image ${nameOf(image)}.`);
    forget(image);
  } catch (error) {
    await discard(image, token);
    update(image, { failure: messageOf(error) });
    if (!isShown()) toast(failureText(image, messageOf(error)), "bad");
  }
  refresh();
}

function failureText(image: Image, reason: string): string {
  return `The upload of ${nameOf(image)} failed. ${reason}`;
}

/** Creates an image, and starts to send its data. If the data does not arrive, the image is deleted. */
export async function startUpload(attributes: object, file: File): Promise<Image> {
  const image = await api.post<Image>(imagesUrl, attributes);
  void run(image, file, await validToken());
  return image;
}

/** Shows the project's uploads from this tab: their progress, or why they failed. */
export function Uploads() {
  const { project } = useSession();
  const own = uploads.useValue().filter(({ image }) => image.owner === project.id);
  if (own.length === 0) return null;
  return (
    <div className="stack uploads">
      {own.map(({ image, sent, size, cancel, failure }) => (
        <Notice
          key={image.id}
          tone={failure ? "bad" : "busy"}
          action={
            <Button small onClick={failure ? () => forget(image) : cancel}>
              {failure ? "Dismiss" : "Cancel upload"}
            </Button>
          }
        >
          {failure ? (
            failureText(image, failure)
          ) : (
            <>
              <strong>{nameOf(image)}</strong>:{" "}
              {sent < size
                ? `${bytes(sent)} of ${bytes(size)} sent.`
                : "The cluster is checking and copying the image."}{" "}
              Keep this tab open.
              <progress aria-label={`Upload of ${nameOf(image)}`} max={size} value={sent} />
            </>
          )}
        </Notice>
      ))}
    </div>
  );
}
