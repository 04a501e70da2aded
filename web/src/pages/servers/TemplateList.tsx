import { poll, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import { LinkButton, Loaded, Message, Page, Status, Table, Time } from "../../components";
import { Lines } from "../../components/objects";
import { nameOf, printable } from "../../format";
import {
  deleteTemplate,
  disksOfTemplate,
  nicsOfTemplate,
  sizeOfTemplate,
  templatesUrl,
  type Template,
} from "./templates";

export default function TemplateList() {
  const { canWrite } = useSession();
  return (
    <Page title="Templates" description="Whole servers from which you create new ones.">
      <Loaded query={useList<Template>(templatesUrl, "templates", { every: poll.fast })}>
        {(templates) => (
          <Table
            label="Templates"
            rows={templates}
            empty="This project has no templates. Open a server, and choose Save as template."
            actions={(t) => [canWrite && { label: "Delete", danger: true, run: () => deleteTemplate(t) }]}
            columns={[
              {
                title: "Name",
                cell: (t) => (
                  <>
                    <strong>{nameOf(t)}</strong> <div className="muted">{printable(t.description)}</div>
                  </>
                ),
              },
              {
                title: "Status",
                cell: (t) => (
                  <>
                    <Status value={t.status} /> {t.fault && <Message text={t.fault} />}
                    {t.warning && <Message text={t.warning} />}
                  </>
                ),
              },
              { title: "Size", optional: true, cell: sizeOfTemplate },
              { title: "Disks", optional: true, cell: disksOfTemplate },
              {
                title: "Networks (security groups)",
                optional: true,
                cell: (t) => <Lines items={nicsOfTemplate(t)} />,
              },
              { title: "Created", optional: true, cell: (t) => <Time value={t.created} /> },
              canWrite && {
                title: "",
                cell: (t) =>
                  t.status === "available" && (
                    <LinkButton small to={`/servers/new?template=${t.id}`} style={{ whiteSpace: "nowrap" }}>
                      Create server
                    </LinkButton>
                  ),
              },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
