import { poll, useGet } from "../../api/query";
import { useSession } from "../../auth/session";
import { LinkButton, Menu, Notice, Properties, Section, Status, Time } from "../../components";
import { DetailPage, usePathId } from "../../components/objects";
import { bytes, MiB, nameOf, printable } from "../../format";
import { useImageActions } from "./actions";
import { formatOf, imagesUrl, isBootable, loginUser, propertiesOf, type Image } from "./image";
import { Uploads } from "./uploads";

export function ImageStatus({ image }: { image: Image }) {
  return <Status value={image.os_glance_failed_import ? "import failed" : image.status} />;
}

export function ImagePage() {
  const { canWrite } = useSession();
  const actions = useImageActions();
  return (
    <DetailPage
      kind="Image"
      parent={{ label: "Images", to: "/images" }}
      query={useGet<Image>(`${imagesUrl}/${usePathId()}`, { every: poll.fast })}
      head={(image) => ({
        title: nameOf(image),
        status: <ImageStatus image={image} />,
        description: image.description,
        actions: (
          <>
            <Menu label="Actions" actions={actions(image).slice(1)}>
              Actions
            </Menu>
            {canWrite && isBootable(image) && (
              <LinkButton variant="primary" to={`/servers/new?image=${image.id}`}>
                Create server
              </LinkButton>
            )}
          </>
        ),
      })}
    >
      {(image) => <Details image={image} />}
    </DetailPage>
  );
}

function Details({ image }: { image: Image }) {
  const properties = Object.entries(propertiesOf(image));
  return (
    <>
      <Uploads />
      {image.os_glance_failed_import && (
        <Notice tone="bad">The import failed. {image.os_glance_failed_import}</Notice>
      )}
      <div className="columns">
        <Section title="Details" boxed>
          <Properties
            items={[
              ["Visibility", image.visibility],
              ["Format", formatOf(image)],
              ["File size", image.size !== null && bytes(image.size)],
              ["Disk size", image.virtual_size !== null && bytes(image.virtual_size)],
              ["Minimum disk", image.min_disk > 0 && `${image.min_disk} GiB`],
              ["Minimum memory", image.min_ram > 0 && bytes(image.min_ram * MiB)],
              ["Login user", loginUser(image)],
              ["Protected", image.protected ? "Yes" : "No"],
              ["Created", <Time value={image.created_at} />],
              ["ID", <code>{image.id}</code>],
              ["SHA-512", image.os_hash_value && <code>{image.os_hash_value}</code>],
            ]}
          />
        </Section>
        <Section title="Properties" boxed>
          {properties.length === 0 && (
            <p className="muted">
              This image has no properties. They choose a server's firmware and devices.
            </p>
          )}
          <div className="mono">
            <Properties items={properties.map(([key, value]) => [printable(key), printable(value)])} />
          </div>
        </Section>
      </div>
    </>
  );
}
