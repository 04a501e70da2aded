import { lazy, Suspense, useState, type ComponentType } from "react";
import { Loading } from "../components";

export type LazyPage = ComponentType & { preload: () => void };

/** Returns a component whose code is fetched when it is first shown, or by its preload function. */
export function lazyPage(load: () => Promise<{ default: ComponentType }>): LazyPage {
  let loaded: ComponentType | undefined;
  const fetchCode = async () => ({ default: (loaded = (await load()).default) });
  const Lazy = lazy(fetchCode);
  function Page() {
    // React.lazy would show the fallback for a moment even if the code is already here.
    const [Content] = useState(() => loaded ?? Lazy);
    return (
      <Suspense fallback={<Loading />}>
        <Content />
      </Suspense>
    );
  }
  // A failure to preload is reported when the user opens the page.
  return Object.assign(Page, { preload: () => void fetchCode().catch(() => undefined) });
}
