import { Route, Routes, useParams } from "react-router";
import { CreateServer } from "./create/CreateServer";
import { ServerPage } from "./detail/ServerPage";
import { ServerList } from "./ServerList";
import "./servers.css";

export default function Servers() {
  return (
    <Routes>
      <Route index element={<ServerList />} />
      <Route path="new" element={<CreateServer />} />
      <Route path=":id/*" element={<OneServer />} />
    </Routes>
  );
}

function OneServer() {
  const { id = "" } = useParams();
  return <ServerPage key={id} id={id} />;
}
