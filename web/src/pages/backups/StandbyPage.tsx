import { useNavigate } from "react-router";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Menu, Message, Notice, Properties, Section, Table, Time } from "../../components";
import { DetailPage, ObjectLink, usePathId } from "../../components/objects";
import { bytes, duration, nameOf, printable } from "../../format";
import { SiteState } from "./SiteState";
import { projectOf, standbysPath, standbysUrl, type Standby } from "./standby";
import { ChangedAddresses } from "./standbyDialogs";
import { actionsOf, Age, StandbyStatus } from "./Standbys";

function Problems({ title, problems }: { title: string; problems: Schemas["StandbyProblem"][] }) {
  if (problems.length === 0) return null;
  return (
    <Notice tone="warn">
      <strong>{title}</strong>
      <ul>
        {problems.map(({ name, reason }, i) => (
          <li key={i}>
            {name && `${printable(name)}: `}
            <Message text={printable(reason)} />
          </li>
        ))}
      </ul>
    </Notice>
  );
}

function Members({ members }: Pick<Standby, "members">) {
  return (
    <Section title="Servers and volumes">
      <Table
        label="Servers and volumes"
        rows={members}
        empty="It holds no copies."
        columns={[
          {
            title: "Name",
            cell: (m) => (
              <>
                <ObjectLink area={`${m.kind}s`} object={m} />{" "}
                {m.kind === "volume" && <span className="muted">volume</span>}
              </>
            ),
          },
          {
            title: "Status",
            cell: (m) => (
              <>
                <StandbyStatus status={m.status} />
                <div className="muted">
                  <Message text={printable(m.fault)} />
                </div>
                {m.expires_at && (
                  <div className="muted">
                    The first site has deleted it. The copy expires <Time value={m.expires_at} />.
                  </div>
                )}
              </>
            ),
          },
          { title: "Data from", cell: (m) => m.data_at && <Time value={m.data_at} /> },
          { title: "Host", optional: true, cell: (m) => printable(m.host) },
          { title: "Last fetched", numeric: true, optional: true, cell: (m) => bytes(m.fetched_bytes) },
        ]}
      />
    </Section>
  );
}

function Details({ standby }: { standby: Standby }) {
  const { activation } = standby;
  return (
    <>
      {standby.problems.length === 0 && standby.fault && (
        <Notice tone="bad">
          <Message text={printable(standby.fault)} />
        </Notice>
      )}
      <Problems title="Problems" problems={standby.problems} />
      <Problems title="What the last activation has left out" problems={activation?.problems ?? []} />
      <Problems title="What an activation would lack" problems={standby.obstacles} />
      <ChangedAddresses notes={standby.changed_addresses} />
      <Properties
        items={[
          ["Project", <ObjectLink area="projects" object={projectOf(standby)} />],
          ["Runs at", <SiteState site={standby.site} />],
          ["Target", printable(standby.target_name)],
          ["Age", <Age standby={standby} />],
          ["Maximum age", duration(standby.max_age_seconds)],
          !!activation && ["Last activation", <Time value={activation.began_at} />],
        ]}
      />
      <Problems
        title="What differs from the first site"
        problems={(activation?.notes ?? []).map((reason) => ({ id: "", kind: "", name: "", reason }))}
      />
      <Members members={standby.members} />
    </>
  );
}

export function StandbyPage() {
  const navigate = useNavigate();
  const query = useGet<{ standby: Standby }>(`${standbysUrl}/${usePathId()}`, { every: poll.normal });
  return (
    <DetailPage
      kind="Standby"
      parent={{ label: "Standbys", to: standbysPath }}
      query={query}
      head={({ standby }) => ({
        title: `Standby of ${nameOf(projectOf(standby))}`,
        status: <StandbyStatus status={standby.status} />,
        actions: <Menu label="Actions" actions={actionsOf(standby, () => navigate(standbysPath))} />,
      })}
    >
      {({ standby }) => <Details standby={standby} />}
    </DetailPage>
  );
}
