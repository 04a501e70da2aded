import { Route, Routes } from "react-router";
import { poll } from "../../api/query";
import { Loaded, Page, Table, Time } from "../../components";
import { byName, DialogButton, ObjectLink } from "../../components/objects";
import { useProjectScope } from "../../components/projectScope";
import { bytes } from "../../format";
import { useImageActions } from "./actions";
import { CatalogDialog, ImportDialog, UploadDialog } from "./addDialogs";
import { formatOf, useImages, type Image } from "./image";
import { ImagePage, ImageStatus } from "./ImagePage";
import { Uploads } from "./uploads";

export default function Images() {
  return (
    <Routes>
      <Route index element={<ImageList />} />
      <Route path=":id" element={<ImagePage />} />
    </Routes>
  );
}

function ImageList() {
  const scope = useProjectScope();
  const actions = useImageActions();
  const images = useImages(poll.fast);
  return (
    <Page
      title="Images"
      description="The disks that servers and volumes start from."
      actions={
        <>
          {scope.toggle}
          <DialogButton dialog={<ImportDialog />}>Import from URL</DialogButton>
          <DialogButton dialog={<UploadDialog />}>Upload file</DialogButton>
          <DialogButton variant="primary" dialog={<CatalogDialog />}>
            Add cloud image
          </DialogButton>
        </>
      }
    >
      <Uploads />
      <Loaded query={images}>
        {(all) => (
          <Table
            label="Images"
            rows={byName(all.filter((i) => i.visibility === "public" || scope.shows(i.owner)))}
            empty="There are no images yet. A server needs one to boot from."
            actions={actions}
            columns={[
              { title: "Name", cell: (i) => <ObjectLink area="images" object={i} /> },
              {
                title: "Status",
                cell: (i) => (
                  <>
                    <ImageStatus image={i} />
                    <div className="muted">{i.os_glance_failed_import}</div>
                  </>
                ),
              },
              scope.column((i: Image) => i.owner),
              { title: "Visibility", optional: true, cell: (i) => i.visibility },
              { title: "Format", optional: true, cell: formatOf },
              { title: "Size", optional: true, numeric: true, cell: (i) => i.size !== null && bytes(i.size) },
              { title: "Created", optional: true, cell: (i) => <Time value={i.created_at} /> },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
