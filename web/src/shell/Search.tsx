import { Search } from "lucide-react";
import { useEffect } from "react";
import { Button, openDialog } from "../components";
import { lazyPage } from "./lazyPage";

export const SearchDialog = lazyPage(() => import("./SearchDialog"));

function openSearch() {
  // It would replace an open dialog, and with it what was typed there.
  if (!document.querySelector("dialog[open]")) openDialog(<SearchDialog />);
}

/** Opens the search on a click, and on Ctrl+K or Cmd+K. */
export function SearchButton() {
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if (!(event.ctrlKey || event.metaKey) || event.key.toLowerCase() !== "k") return;
      if (event.shiftKey || event.defaultPrevented) return;
      event.preventDefault();
      openSearch();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  return (
    <span className="top-tool search-button">
      <Button aria-keyshortcuts="Control+K Meta+K" onClick={openSearch}>
        <Search />
        <span className="top-word">Search</span>
        <kbd aria-hidden="true">Ctrl K</kbd>
      </Button>
    </span>
  );
}
