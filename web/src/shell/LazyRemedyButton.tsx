// The button for a refusal's remedy. Its dialogs are many, so they are not part of the first load.

import { lazy, Suspense, type ComponentType } from "react";
import type { Remedy } from "../api/http";

// If the node cannot serve the file, the refusal and its form must stay.
const Loaded = lazy<ComponentType<{ remedy: Remedy }>>(() =>
  import("../pages/protection/RemedyButton").then(
    ({ RemedyButton }) => ({ default: RemedyButton }),
    () => ({ default: () => null }),
  ),
);

export function LazyRemedyButton({ remedy }: { remedy: Remedy }) {
  return (
    <Suspense>
      <Loaded remedy={remedy} />
    </Suspense>
  );
}
