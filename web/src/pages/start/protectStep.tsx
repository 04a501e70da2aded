// The step that sets up backups and alerts.

import { Link } from "react-router";
import { ProtectDialog } from "../protection/ProtectDialog";
import type { Facts } from "./facts";
import type { Step } from "./Step";

export function protectStep({ isAdmin, backsUpAllProjects: done }: Facts): Step | undefined {
  if (!isAdmin) return undefined;
  const title = "Protection";
  if (done) {
    const link = <Link to="/protection">what is still missing</Link>;
    return { title, done, text: <>All projects are backed up on a schedule. See {link}.</> };
  }
  return {
    title,
    done,
    optional: true,
    text: "Nightly backups, restore tests, capacity for failover, the recycle bin and alerts by mail.",
    buttons: [["Protect cluster", <ProtectDialog />]],
  };
}
