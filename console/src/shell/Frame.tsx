import { ReactNode, useEffect, useRef } from "react";
import { href } from "./route";
import { toggleTheme, useTheme } from "./theme";

export interface Section {
  id: string;
  title: string;
}

interface Props {
  sections: Section[];
  path: string[];
  status?: ReactNode;
  children: ReactNode;
}

/** The top bar and the content area that all pages share. */
export function Frame({ sections, path, status, children }: Props) {
  const main = useRef<HTMLElement>(null);
  const [current, item] = path;
  const title = sections.find((section) => section.id === current)?.title;
  useEffect(() => {
    document.title = [item, title, "Wiber"].filter(Boolean).join(" · ");
    window.scrollTo(0, 0);
  }, [item, title]);

  return (
    <>
      <button className="button skip-link" onClick={() => main.current?.focus()}>Skip to content</button>
      <header className="topbar">
        <div className="topbar-content">
          <a className="brand" href={href(sections[0].id)}><Logo />Wiber</a>
          {sections.length > 1 && (
            <nav className="nav-tabs" aria-label="Main">
              {sections.map(({ id, title }) => (
                <a key={id} href={href(id)} aria-current={id === current ? "page" : undefined}>{title}</a>
              ))}
            </nav>
          )}
          <div className="topbar-end">{status}<ThemeButton /></div>
        </div>
      </header>
      <main className="shell-main" ref={main} tabIndex={-1}>{children}</main>
    </>
  );
}

function Logo() {
  return (
    <svg width="24" height="24" viewBox="0 0 24 24" fill="currentColor" aria-hidden="true">
      <path d="M12 5 4.5 18h15z" fill="none" stroke="currentColor" strokeWidth="1.6" opacity="0.5" />
      <circle cx="12" cy="5.5" r="3.8" />
      <circle cx="4.5" cy="18" r="3" />
      <circle cx="19.5" cy="18" r="3" />
    </svg>
  );
}

const sun = "M8 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6M8 1v1M8 14v1M1 8h1M14 8h1M3 3l.8.8M13 13l-.8-.8M3 13l.8-.8M13 3l-.8.8";
const moon = "M13.5 9.5A6 6 0 1 1 6.5 2.5a5 5 0 0 0 7 7z";

function ThemeButton() {
  const isDark = useTheme() === "dark";
  const label = isDark ? "Use the light theme" : "Use the dark theme";
  return (
    <button className="button" onClick={toggleTheme} aria-label={label} title={label}>
      <svg width="16" height="16" viewBox="0 0 16 16" fill="none" stroke="currentColor" aria-hidden="true">
        <path d={isDark ? sun : moon} strokeWidth="1.4" strokeLinecap="round" strokeLinejoin="round" />
      </svg>
    </button>
  );
}
