import { GuideListEntry } from "../api/generated";
import { isExported, loadStory, useLoaded } from "./source";
import { Failure, Loading } from "./Status";
import { countUntil } from "./timeline";
import { Viewer } from "./Viewer";

export function Story({ guide, next }: { guide: GuideListEntry; next?: GuideListEntry }) {
  const { value: timeline, error, retry } = useLoaded(() => loadStory(guide.id));
  if (error) return <Failure title="Cannot load the story" error={error} onRetry={retry} />;
  if (!timeline) return <Loading text="Running the story in the simulator…" />;
  return (
    <Viewer timeline={timeline} lead={(player, stops) => {
      const count = countUntil(stops, player.t);
      const stop = stops[count - 1];
      const isOver = count === stops.length;
      return (
        <section className={`card guide-caption${player.mode === "stepping" ? " leaving" : ""}`} aria-live="polite">
          <div className="guide-card-head">
            <p className="guide-eyebrow">Step {count} of {stops.length}</p>
            {isOver && (
              <p className="guide-onward">
                {!isExported() && <a href={`#/guides/${guide.id}/sandbox`}>Try it in the sandbox</a>}
                {next && <a href={`#/guides/${next.id}`}>Next guide →</a>}
              </p>
            )}
          </div>
          <h2>{stop.heading}</h2>
          <p>{stop.caption}</p>
        </section>
      );
    }} />
  );
}
