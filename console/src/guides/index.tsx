import "./guides.css";
import "./stage.css";
import "./consumer.css";
import "./spacetime.css";
import { GuideListEntry } from "../api/generated";
import { Sandbox } from "./Sandbox";
import { isExported, loadGuides, useLoaded } from "./source";
import { Failure, Loading, Notice } from "./Status";
import { Story } from "./Story";

/** The pages under `#/guides`. `path` is empty, `[id]` or `[id, "sandbox"]`. */
export function Guides({ path }: { path: string[] }) {
  const { value: guides, error, retry } = useLoaded(loadGuides);
  const [id, view] = path;
  if (error) return <Failure title="Cannot load the guides" error={error} onRetry={retry} />;
  if (!guides) return <Loading text="Loading the guides…" />;
  if (!id) return <Contents guides={guides} />;
  const place = guides.findIndex((guide) => guide.id === id);
  if (place < 0) return <Notice title="There is no such guide"><a href="#/guides">Show all guides</a></Notice>;
  const guide = guides[place];
  const isSandbox = view === "sandbox";
  return (
    <div className="guide-page">
      <header className="guide-header">
        <h1><a href="#/guides">Guides</a><span aria-hidden="true">/</span>{guide.title}</h1>
        <nav className="guide-segments" aria-label="Story or sandbox">
          <a href={`#/guides/${id}`} aria-current={isSandbox ? undefined : "page"}>Story</a>
          <a href={`#/guides/${id}/sandbox`} aria-current={isSandbox ? "page" : undefined}>Sandbox</a>
        </nav>
      </header>
      {isSandbox ? <Sandbox key={id} guide={guide} /> : <Story key={id} guide={guide} next={guides[place + 1]} />}
    </div>
  );
}

const pictures: Record<string, string> = {
  election: "M5 17 3 7l5.5 4L12 5l3.5 6L21 7l-2 10zM5 20h14",
  replication: "M3 4h18v4H3zM3 10h18v4H3zM3 16h12v4H3zM9 4v16M15 4v16",
  storage: "M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0",
  topics: "M3 4h8l10 10-7 7L3 11zM7.5 8.5h.01",
  consumers: "M3 12h7M10 12c4 0 3-6 7-6M10 12c4 0 3 6 7 6M17 4h4v4h-4zM17 16h4v4h-4z",
  failures: "M3 12h5M16 12h5M14 3l-4 7 4 4-4 7",
  clocks: "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18M12 7v5l3 2",
  "event-time": "M3 7h3c6 0 5 10 11 10h4M3 17h3c6 0 5-10 11-10h4M18 4l3 3-3 3M18 14l3 3-3 3",
};

/** The introduction of the exported pages, whose readers may never have heard of Wiber. */
function Welcome() {
  return (
    <>
      <p>
        Wiber is a messaging server that works with NATS clients. It keeps each message on several machines, and
        acknowledges it only after a majority has synced it to disk.{" "}
        {window.wiberProject && <a href={window.wiberProject}>Get Wiber and its documentation.</a>}
      </p>
      <p>
        Each story was recorded from Wiber’s own code on a simulated network. You need nothing but this browser, and no
        knowledge of distributed systems.
      </p>
    </>
  );
}

function Contents({ guides }: { guides: GuideListEntry[] }) {
  return (
    <div className="guide-contents">
      <h1>How Wiber works</h1>
      {isExported() ? <Welcome /> : (
        <p>
          Each guide runs Wiber’s own code on a simulated network. Follow the story step by step, and then break the
          cluster yourself in the sandbox. You need no knowledge of distributed systems.
        </p>
      )}
      <ol>
        {guides.map(({ id, title, summary }, place) => (
          <li key={id} className="card">
            <svg className="guide-icon" viewBox="0 0 24 24" aria-hidden="true"><path d={pictures[id]} /></svg>
            <h2><a href={`#/guides/${id}`}>{place + 1}. {title}</a></h2>
            <p>{summary}</p>
            <div>
              <a className={place === 0 ? "button primary" : "button"} href={`#/guides/${id}`}>Start the story</a>
              {!isExported() && <a className="button" href={`#/guides/${id}/sandbox`}>Sandbox</a>}
            </div>
          </li>
        ))}
      </ol>
    </div>
  );
}
