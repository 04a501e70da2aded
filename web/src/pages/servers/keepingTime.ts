import { count, duration } from "../../format";

/** Says how long the recycle bin keeps a server, such as "24 hours" or "7 days". */
export function keepingTime(seconds: number): string {
  const hours = seconds / 3600;
  if (!Number.isInteger(hours)) return duration(seconds);
  return hours > 24 && hours % 24 === 0 ? count(hours / 24, "day") : count(hours, "hour");
}
