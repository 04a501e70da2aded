// The API words its advice for the command line. This names the UI's buttons and fields instead.

import { goDuration } from "../format";

/** What does the job of each command or flag. The first that begins a command counts. */
const buttons = Object.entries({
  "backup cancel-restore": "Cancel restore",
  "backup restore": "Restore",
  "backup schedule set": "Edit",
  "backup target add --for-copies-of": "Set up an off-site copy",
  "backup target add": "Add target",
  "backup target recovery-key": "Show recovery key",
  "cluster protect --off-site": "Set up an off-site copy",
  "node confirm-dead": "Confirm dead",
  "node drain --force": "Drain anyway",
  "project set PROJECT --recycle-bin=false": "Erase deleted servers at once",
  "server recover": "Recover",
  "standby create --overwrite": "Make it the standby",
  "standby delete": "Delete",
  "standby reclaim": "Reclaim",
  "standby switch": "Hand over",
  activate: "Activate",
  reclaim: "Reclaim",
  "--allow-no-ha": "Leave replicas in place",
  "--cold": "Allow cold moves",
  "--discard-writes": "Discard writes and cancel",
  "--external-network": "External network",
  "--overwrite": "Overwrite this cluster's own servers and volumes",
});

const leaseFields: Record<string, string> = {
  freeze: "Freeze after",
  stop: "Stop after",
  kill: "Time to stop",
  dead: "Dead after",
};

/** A command in backticks or quotes with the verb before it, or a lone flag. */
const command = /(\b[Rr]un )?(?:`([^`]+)`|'(kilonova [^']+)')|(?<= )(--[a-z-]+)/g;

function asButton(whole: string, verb = "", ...forms: (string | undefined)[]): string {
  const text = forms[0] ?? forms[1] ?? forms[2] ?? "";
  const label = buttons.find(([start]) => text.replace(/^kilonova /, "").startsWith(start))?.[1];
  if (label) return `${verb.replace("Run", "Choose").replace("run", "choose")}“${label}”`;
  return forms[2] ? whole : `${verb}“${text}”`;
}

/** Returns a message without commands that have a button, the flags of fields, and Go's durations. */
export function inUiTerms(message: string): string {
  return message
    .replace(/ \(--[^)]*\)/g, "")
    .replace(command, asButton)
    .replace(/\b(?:\d+h)?\d+m[\d.]+s\b/g, goDuration)
    .replace(/\blease[-_](freeze|stop|kill|dead)\b/g, (_, time: string) => `“${leaseFields[time]}”`)
    .replace(/(?<=directory) <target>|<target>\//g, "") // Faults of backups hide the location from members.
    .replaceAll("<target>", "the target");
}
