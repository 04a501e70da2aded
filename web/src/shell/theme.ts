// The colour scheme. Without a choice, the page follows the operating system.

export type Theme = "light" | "dark" | "system";

const storageKey = "kilonova.theme";

/** Applies the stored theme, after storing the given one. */
export function applyTheme(theme?: Theme): void {
  if (theme) localStorage.setItem(storageKey, theme);
  document.documentElement.dataset.theme = localStorage.getItem(storageKey) ?? "system";
}
