// The step that makes the deletion of a server reversible.

import { Link } from "react-router";
import { keepingTime } from "../servers/keepingTime";
import { RecycleBinDialog } from "../settings/RecycleBin";
import type { Facts } from "./facts";
import type { Step } from "./Step";

export function recycleBinStep({ isAdmin, recycleBinSeconds: seconds }: Facts): Step | undefined {
  if (!isAdmin) return undefined;
  const title = "Recycle bin";
  if (seconds > 0) {
    const link = <Link to="/recycle-bin">restored</Link>;
    return {
      title,
      done: true,
      text: (
        <>
          A deleted server can be {link} for {keepingTime(seconds)}.
        </>
      ),
    };
  }
  return {
    title,
    done: false,
    text: "Without it, a server that is deleted by mistake is erased at once.",
    buttons: [["Turn on", <RecycleBinDialog seconds={0} />]],
  };
}
