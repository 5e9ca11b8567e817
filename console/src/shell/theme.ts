import { useSyncExternalStore } from "react";

export type Theme = "light" | "dark";

const storageKey = "wiber-theme";
const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const listeners = new Set<() => void>();
let choice = savedChoice();

function savedChoice(): Theme | null {
  try {
    const saved = localStorage.getItem(storageKey);
    return saved === "light" || saved === "dark" ? saved : null;
  } catch {
    return null;
  }
}

function systemTheme(): Theme {
  return prefersDark.matches ? "dark" : "light";
}

function currentTheme(): Theme {
  return choice ?? systemTheme();
}

function apply() {
  document.documentElement.dataset.theme = currentTheme();
  listeners.forEach((listener) => listener());
}

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Applies the theme, and follows the system's setting from now on unless the user chose otherwise. */
export function installTheme() {
  prefersDark.addEventListener("change", apply);
  apply();
}

/** Switches between light and dark. Switching back to the system's theme forgets the choice. */
export function toggleTheme() {
  const next = currentTheme() === "dark" ? "light" : "dark";
  choice = next === systemTheme() ? null : next;
  apply();
  try {
    if (choice) localStorage.setItem(storageKey, choice);
    else localStorage.removeItem(storageKey);
  } catch {
    // The browser blocks storage, so the choice lasts until the page is closed.
  }
}

export function useTheme(): Theme {
  return useSyncExternalStore(subscribe, currentTheme);
}
