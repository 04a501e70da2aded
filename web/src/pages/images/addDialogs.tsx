// The three ways to add an image: from a file, from a URL, and from the catalog.

import { useState } from "react";
import catalog from "../../../../internal/catalog/catalog.json";
import { api } from "../../api/client";
import { useSession } from "../../auth/session";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  SelectField,
  TextField,
  type FormValues,
} from "../../components";
import { completeOrDelete } from "../../components/objects";
import {
  diskFormats,
  fileNameOf,
  formatOfFile,
  formatOfName,
  withoutExtension,
  type Format,
} from "./detectFormat";
import { imagesUrl, type Image } from "./image";
import { imagesToReplace, ReplaceField, replaceWhenActive } from "./replace";
import { startUpload } from "./uploads";

const visibilities = {
  private: "Private: only this project",
  shared: "Shared: this project and the image's members",
  community: "Community: any project that knows its ID",
  public: "Public: listed for every project",
};

/** Offers the visibilities that the user may choose. The default is private. */
export function VisibilityField({ current }: { current?: string }) {
  const { isAdmin } = useSession();
  const options = Object.entries(visibilities)
    .filter(([value]) => value === current || (value !== "shared" && (value !== "public" || isAdmin)))
    .map(([value, label]) => ({ value, label }));
  return (
    <SelectField label="Visibility" name="visibility" options={options} defaultValue={current ?? "private"} />
  );
}

export function LoginUserField({ current }: { current?: string }) {
  const hint = "Optional. The account that accepts the SSH key, such as debian or ubuntu.";
  return <TextField label="Login user" name="user" defaultValue={current} hint={hint} />;
}

interface Defaults {
  visibility?: string;
}

function ImageFields({ fileName, detected, visibility }: { fileName: string; detected?: Format } & Defaults) {
  const found = detected?.container_format === "bare" ? detected.disk_format : detected?.container_format;
  const formats = diskFormats.map((format) => ({ value: format, label: format }));
  return (
    <>
      <TextField label="Name" name="name" placeholder={withoutExtension(fileName)} required={!fileName} />
      <SelectField
        label="Format"
        name="format"
        options={[{ value: "", label: found ? `Automatic (${found})` : "Automatic" }, ...formats]}
      />
      <LoginUserField />
      <VisibilityField current={visibility} />
      <ReplaceField />
    </>
  );
}

function attributesFrom(v: FormValues, fileName: string, detected: Format) {
  return {
    name: v.text("name") || withoutExtension(fileName),
    visibility: v.text("visibility"),
    container_format: detected.container_format,
    disk_format: v.text("format") || detected.disk_format,
    os_admin_user: v.optional("user"),
  };
}

/** onStart gets the new image, which has no data yet. */
export function UploadDialog({ onStart, ...defaults }: Defaults & { onStart?: (image: Image) => void }) {
  const [chosen, setChosen] = useState<{ fileName: string; detected?: Format }>({ fileName: "" });
  const inspect = async (file?: File) => {
    // The form requires a name until it knows the file's, so that must not wait for the file to be read.
    const pending = { fileName: file?.name ?? "" };
    setChosen(pending);
    const detected = file && (await formatOfFile(file).catch(() => undefined));
    setChosen((current) => (current === pending ? { ...pending, detected } : current));
  };
  const submit = async (v: FormValues) => {
    const file = v.file("file");
    if (!file?.size) throw new Error("The file is empty.");
    const attributes = attributesFrom(v, file.name, await formatOfFile(file));
    const old = await imagesToReplace(attributes, v.checked("replace"));
    const image = await startUpload(attributes, file);
    void replaceWhenActive(image, old);
    onStart?.(image);
  };
  return (
    <FormDialog title="Upload image" submitLabel="Upload" onSubmit={submit}>
      <TextField
        label="File"
        name="file"
        type="file"
        required
        hint="A disk image, an ISO or an OVA. It may be compressed."
        onChange={({ target }) => void inspect(target.files?.[0])}
      />
      <ImageFields {...chosen} {...defaults} />
    </FormDialog>
  );
}

async function startImport(
  attributes: { name: string; visibility: string } & Record<string, unknown>,
  uri: string,
  replace: boolean,
) {
  const old = await imagesToReplace(attributes, replace);
  const image = await api.post<Image>(imagesUrl, attributes);
  const url = `${imagesUrl}/${image.id}`;
  await completeOrDelete("image", url, () =>
    api.post(`${url}/import`, { method: { name: "web-download", uri } }),
  );
  void replaceWhenActive(image, old);
}

const importStarted = "The import has started. You can leave this page.";

export function ImportDialog(defaults: Defaults) {
  const [fileName, setFileName] = useState("");
  return (
    <FormDialog
      title="Import image from a URL"
      submitLabel="Import"
      success={importStarted}
      onSubmit={(v) =>
        startImport(attributesFrom(v, fileName, formatOfName(fileName)), v.text("url"), v.checked("replace"))
      }
    >
      <TextField
        label="URL"
        name="url"
        type="url"
        required
        hint="A node downloads the file. A private address must be allowed by the import-from setting."
        onChange={({ target }) => setFileName(fileNameOf(target.value.trim()))}
      />
      <ImageFields
        fileName={fileName}
        detected={fileName ? formatOfName(fileName) : undefined}
        {...defaults}
      />
    </FormDialog>
  );
}

export function CatalogDialog() {
  const { isAdmin } = useSession();
  const submit = async (v: FormValues) => {
    const entry = catalog.images.find(({ id }) => id === v.text("entry"));
    if (!entry) throw new Error("Choose an image.");
    const { name, architecture, disk_format, min_disk, os_distro, login_user: os_admin_user, url } = entry;
    const properties = { architecture, os_distro, os_admin_user };
    await startImport(
      {
        name,
        disk_format,
        container_format: "bare",
        min_disk,
        visibility: v.text("visibility"),
        ...properties,
      },
      url,
      v.checked("replace"),
    );
  };
  return (
    <FormDialog title="Add a cloud image" submitLabel="Import" success={importStarted} onSubmit={submit}>
      <p className="muted">A node downloads the image from its publisher, so it needs internet access.</p>
      <FieldGroup label="Image">
        {catalog.images.map(({ id, name, url, min_disk }) => (
          <CheckField
            key={id}
            type="radio"
            name="entry"
            value={id}
            required
            label={name}
            hint={`From ${new URL(url).host}. It needs a disk of ${min_disk} GiB.`}
          />
        ))}
      </FieldGroup>
      <VisibilityField current={isAdmin ? "public" : "private"} />
      <ReplaceField />
    </FormDialog>
  );
}
