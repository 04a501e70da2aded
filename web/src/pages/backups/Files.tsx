// The files in a backup. The node reads them with a small VM, so a request can take minutes.

import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link, useSearchParams } from "react-router";
import { api, readJson, request, withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { Button, Loaded, Loading, Notice, Page, perform, Table, TextField, Time } from "../../components";
import { usePathId } from "../../components/objects";
import { bytes, count, parseTime, printable } from "../../format";
import { backupsUrl, titleOf } from "./backup";

type File = Schemas["BackupFile"];

const mostShown = 500;

const isFolder = ({ type }: File) => type === "folder" || type === "filesystem";

/** Reads a path once. A backup does not change, and each listing is recorded as an event. */
function useListing(backup: string, path: string) {
  const url = withQuery(`${backupsUrl}/${backup}/files`, { path });
  return useQuery({
    queryKey: ["files", url],
    queryFn: ({ signal }) => api.get<Schemas["BackupFiles"]>(url, { signal, stream: true }),
    staleTime: "static",
    refetchOnWindowFocus: false,
    retry: false,
  });
}

/** Hands a download to the browser, which streams it to disk. */
async function download(backup: string, path: string) {
  const options = { body: { download_link: { path } }, stream: true };
  const response = await request("POST", `${backupsUrl}/${backup}/download-link`, options);
  const { download_link: link } = await readJson<Reply<"postBackupsByBackupDownloadLink">>(response);
  Object.assign(document.createElement("a"), { href: link.url, download: "" }).click();
}

function DownloadButton({ path, label, small }: { path: string; label: string; small?: boolean }) {
  const backup = usePathId();
  const [busy, setBusy] = useState(false);
  const start = () => {
    if (busy) return;
    setBusy(true);
    perform(() => download(backup, path).finally(() => setBusy(false)), "The download has begun.");
  };
  return (
    <Button small={small} aria-busy={busy} onClick={start}>
      {label}
    </Button>
  );
}

function PathLink({ path, name }: { path: string; name: string }) {
  return <Link to={{ search: withQuery("", { path }) }}>{printable(name)}</Link>;
}

/** Links to each folder above a path. */
function Parents({ path }: { path: string }) {
  const names = path.split("/").filter(Boolean);
  return (
    <nav className="row" aria-label="Parent folders">
      <PathLink path="/" name="File systems" />
      {names.map((name, i) => (
        <span key={i} className="path-part">
          /{" "}
          {i < names.length - 1 ? (
            <PathLink path={`/${names.slice(0, i + 1).join("/")}`} name={name} />
          ) : (
            <strong>{printable(name)}</strong>
          )}
        </span>
      ))}
    </nav>
  );
}

function Name({ file }: { file: File }) {
  const { name, path, type, filesystem: system } = file;
  const opens = (isFolder(file) && !system?.problem) || type === "link";
  return (
    <div className="path-part">
      {opens ? <PathLink path={path} name={isFolder(file) ? `${name}/` : name} /> : printable(name)}{" "}
      {type === "link" && <span className="muted">link{file.target && ` to ${printable(file.target)}`}</span>}
      {system && (
        <div className="muted">
          {printable([system.type, system.label, system.problem].filter(Boolean).join(", "))}
        </div>
      )}
    </div>
  );
}

function Entries({ entries }: { entries: File[] }) {
  const [search, setSearch] = useState("");
  const matches = entries
    .filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()))
    .toSorted((a, b) => Number(isFolder(b)) - Number(isFolder(a)));
  return (
    <>
      {entries.length > mostShown && (
        <TextField
          label="Filter by name"
          type="search"
          value={search}
          onChange={({ target }) => setSearch(target.value)}
          hint={`The folder has ${count(entries.length, "entry", "entries")}. The first ${mostShown} that match are shown.`}
        />
      )}
      <Table
        label="Files"
        rows={matches.slice(0, mostShown).map((file) => ({ ...file, id: file.path }))}
        empty={search ? "No name matches." : "There is nothing here."}
        columns={[
          { title: "Name", cell: (f) => <Name file={f} /> },
          {
            title: "Size",
            numeric: true,
            cell: (f) => (f.type === "file" || f.type === "filesystem") && bytes(f.size_bytes),
          },
          { title: "Modified", optional: true, cell: (f) => f.modified && <Time value={f.modified} /> },
          { title: "Permissions", optional: true, cell: (f) => f.mode && <code>{f.mode}</code> },
          {
            title: "",
            cell: (f) =>
              f.type !== "other" &&
              !f.filesystem?.problem && <DownloadButton small path={f.path} label="Download" />,
          },
        ]}
      />
    </>
  );
}

function Listing({ path }: { path: string }) {
  const query = useListing(usePathId(), path);
  const [, setParams] = useSearchParams();
  const [typed, setTyped] = useState(path);
  const isFile = query.data && !isFolder(query.data.file);
  return (
    <>
      <form
        className="server-filters"
        onSubmit={(event) => {
          event.preventDefault();
          setParams({ path: typed });
        }}
      >
        <TextField label="Path" required value={typed} onChange={({ target }) => setTyped(target.value)} />
        <Button type="submit">Open</Button>
        {/* A folder that is too large to list can still be downloaded. */}
        {path !== "/" && !isFile && <DownloadButton path={path} label="Download folder" />}
      </form>
      <Parents path={path} />
      {query.isPending ? (
        <>
          <Loading />
          {path === "/" && (
            <Notice>Opening a backup can take a few minutes. Its folders then open quickly.</Notice>
          )}
        </>
      ) : (
        <Loaded query={query}>
          {({ file, entries }) => <Entries entries={isFolder(file) ? entries : [file]} />}
        </Loaded>
      )}
    </>
  );
}

export function Files() {
  const id = usePathId();
  const [params] = useSearchParams();
  const path = params.get("path") || "/";
  // If the backup cannot be read, the listing says why.
  const backup = useGet<Reply<"getBackupsByBackup">>(`${backupsUrl}/${id}`, { every: poll.never }).data
    ?.backup;
  return (
    <Page
      title={backup ? `Files in ${titleOf(backup)}` : "Files in a backup"}
      parent={{ label: "Backups", to: "/backups" }}
      description={
        backup &&
        `As of ${parseTime(backup.created).toLocaleString()}. A folder is downloaded as a tar archive.`
      }
    >
      <section className="section">
        <Listing key={`${id} ${path}`} path={path} />
      </section>
    </Page>
  );
}
