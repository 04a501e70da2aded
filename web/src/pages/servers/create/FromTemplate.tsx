// The fields of the create form for a server from a template.

import { Link } from "react-router";
import { useSession } from "../../../auth/session";
import { Properties, SelectField } from "../../../components";
import { Lines } from "../../../components/objects";
import { nameOf } from "../../../format";
import { optionsOf } from "../choices";
import { describeSize } from "../server";
import { SshBlocked } from "../SshBlocked";
import { disksOfTemplate, nicsOfTemplate, sizeOfTemplate } from "../templates";
import { templateOf } from "./order";
import { newNetwork } from "./catalog";
import { bind, withEmpty, type PartProps } from "./part";

export function FromTemplate(props: PartProps) {
  const { order, offer } = props;
  const { project } = useSession();
  const template = templateOf(order, offer);
  const flavors = offer.flavors.map((f) => ({ value: f.id, label: `${nameOf(f)} (${describeSize(f)})` }));
  return (
    <>
      <SelectField
        label="Saved template"
        {...bind(props, "template")}
        options={withEmpty(
          offer.templates.length ? "Choose…" : "There is none yet",
          optionsOf(offer.templates),
        )}
        hint={
          offer.templates.length === 0 && (
            <Link to="/servers">Open a server, and choose Save as template.</Link>
          )
        }
        required
      />
      {template && (
        <>
          <Properties
            items={[
              ["Size", sizeOfTemplate(template)],
              ["Disks", disksOfTemplate(template)],
              ["Networks", <Lines items={nicsOfTemplate(template)} />],
            ]}
          />
          <div className="field-row">
            <SelectField
              label="Other size"
              {...bind(props, "otherFlavor")}
              options={withEmpty("As the template", flavors)}
            />
            <SelectField
              label="Other network"
              {...bind(props, "otherNetwork")}
              options={withEmpty(
                "As the template",
                optionsOf(offer.networks.filter(({ id }) => id !== newNetwork)),
              )}
            />
          </div>
          {template.nics.length > 0 && template.nics.every((nic) => nic.security_groups.length > 0) && (
            <SshBlocked project={project.id} groups={template.nics.flatMap((nic) => nic.security_groups)} />
          )}
        </>
      )}
    </>
  );
}
