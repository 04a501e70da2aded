// Pieces that the pages of most API objects have in common.

import type { ComponentProps, ReactNode } from "react";
import { Link, useLocation, useNavigate, useParams } from "react-router";
import { api, ApiError, UnknownOutcome } from "../api/client";
import { useSession } from "../auth/session";
import { messageOf, nameOf } from "../format";
import { Button, LinkButton } from "./Button";
import { confirmDelete, FormDialog, openDialog } from "./Dialog";
import { TextField, type Option } from "./fields";
import { Page } from "./layout";
import { Loaded } from "./Loaded";
import type { Action } from "./Menu";
import { natural } from "./sorting";

export interface ApiObject {
  id: string;
  name?: string | null;
  description?: string | null;
}

type Query<T> = ComponentProps<typeof Loaded<T>>["query"];

/** Joins queries into one for Loaded. It has data when all of them have. */
export function together<T extends unknown[]>(...queries: { [K in keyof T]: Query<T[K]> }): Query<T> {
  const data = queries.map((query) => query.data);
  const error = queries.find((query) => query.error)?.error ?? null;
  // As in Loaded, a failure must not look like an empty list.
  const misleading = error && Array.isArray(data[0]) && data[0].length === 0;
  return {
    data: misleading || data.includes(undefined) ? undefined : (data as T),
    error,
    dataUpdatedAt: Math.min(...queries.map((query) => query.dataUpdatedAt)),
    refetch: () => queries.map((query) => query.refetch()),
  };
}

/** Returns the route's :id, encoded for a path of the API. */
export function usePathId(): string {
  return encodeURIComponent(useParams().id ?? "");
}

export function byName<T extends ApiObject>(objects: T[]): T[] {
  return objects
    .map((object) => ({ object, name: nameOf(object) }))
    .sort((a, b) => natural.compare(a.name, b.name))
    .map(({ object }) => object);
}

export function optionsOf<T extends ApiObject>(objects: T[], label: (o: T) => string = nameOf): Option[] {
  return byName(objects).map((object) => ({ value: object.id, label: label(object) }));
}

/** Finds an object by its ID. One that is not in the list is represented by its ID alone. */
export function lookUp(objects: ApiObject[] | undefined, id: string): ApiObject {
  return objects?.find((object) => object.id === id) ?? { id };
}

/** Links to an object's page in an area, such as "volumes". */
export function ObjectLink({ area, object }: { area: string; object: ApiObject }) {
  return <Link to={`/${area}/${encodeURIComponent(object.id)}`}>{nameOf(object)}</Link>;
}

/** Shows each item on a line of its own, or a dash if there is none. */
export function Lines({ items }: { items: ReactNode[] }) {
  if (items.length === 0) return <span className="muted">–</span>;
  return items.map((item, i) => (
    <div key={i} className="line-item">
      {item}
    </div>
  ));
}

/** A button that opens a dialog which changes something. Readers do not see it. */
export function DialogButton({ dialog, ...props }: { dialog: ReactNode } & ComponentProps<typeof Button>) {
  return useSession().canWrite && <Button {...props} onClick={() => openDialog(dialog)} />;
}

interface DetailPageProps<T> {
  /** The title until the object has loaded. */
  kind: string;
  parent: { label: string; to: string };
  query: Query<T>;
  head: (data: T) => { title: string; status?: ReactNode; description?: ReactNode; actions?: ReactNode };
  children: (data: T) => ReactNode;
}

/** The page of one object. It keeps its heading and its way back if the object cannot be read. */
export function DetailPage<T>({ kind, parent, query, head, children }: DetailPageProps<T>) {
  const id = usePathId();
  const shown = query.data && head(query.data);
  const actions = (
    <>
      <LinkButton variant="quiet" to={`/events?object=${id}`}>
        Events
      </LinkButton>
      {shown?.actions}
    </>
  );
  return (
    <Page title={kind} parent={parent} {...shown} actions={actions}>
      <Loaded query={query}>{children}</Loaded>
    </Page>
  );
}

/** Changes the name and the description of the object at a URL, whose JSON is under the given key. */
export function editAction(kind: string, key: string, url: string, object: ApiObject): Action {
  const dialog = (
    <FormDialog
      title={`Edit ${kind}`}
      submitLabel="Save"
      onSubmit={async (v) => {
        const changes = v.edits({ name: v.text("name"), description: v.text("description") });
        if (changes) await api.put(url, { [key]: changes });
      }}
    >
      <TextField label="Name" name="name" defaultValue={object.name ?? ""} />
      <TextField label="Description" name="description" defaultValue={object.description ?? ""} />
    </FormDialog>
  );
  return { label: "Edit", run: () => openDialog(dialog) };
}

/** Returns a function that makes the Delete action. After a deletion, it leaves the object's page. */
export function useDeleteAction(kind: string, area: string) {
  const navigate = useNavigate();
  const { pathname } = useLocation();
  return (url: string, object: ApiObject, consequence?: ReactNode): Action => {
    const remove = async () => {
      await api.delete(url);
      if (pathname === `/${area}/${object.id}`) await navigate(`/${area}`, { replace: true });
    };
    return {
      label: "Delete",
      danger: true,
      run: () => confirmDelete(kind, nameOf(object), remove, consequence),
    };
  };
}

/**
 * Completes an object that was just created at a URL. If that fails, it deletes the object. Submitting
 * the form again creates another object, so the error says whether the first one is left.
 */
export async function completeOrDelete(
  kind: string,
  url: string,
  complete: () => Promise<unknown>,
): Promise<void> {
  try {
    await complete();
  } catch (error) {
    const unknown = error instanceof UnknownOutcome;
    const reason = messageOf(unknown ? error.failure : error).replace(/(?<![.!?])$/, ".");
    const deleted = await api.delete(url).then(
      () => true,
      (failure: unknown) => failure instanceof ApiError && failure.status === 404,
    );
    throw new Error(
      deleted
        ? `${reason} The ${kind} was not created.`
        : `The ${kind} was created but ${unknown ? "may be" : "is"} incomplete. ${reason} Deleting it failed too. Complete or delete it from the list: submitting this form again would create a second one.`,
      { cause: error },
    );
  }
}

/** An action that asks before it takes something away. The question says what follows from it. */
export function confirmAction(
  label: string,
  title: string,
  question: string,
  change: () => Promise<unknown>,
): Action {
  const dialog = (
    <FormDialog title={title} submitLabel={label} danger onSubmit={change}>
      <p>{question}</p>
    </FormDialog>
  );
  return { label, danger: true, run: () => openDialog(dialog) };
}
