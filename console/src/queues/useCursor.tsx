import { useState } from "react";

/** The position in a list whose pages only name the next page. It returns to the start when `key` changes. */
export function useCursor<Position>(key: string) {
  const [state, setState] = useState({ key, trail: [] as Position[] });
  if (state.key !== key) setState({ key, trail: [] });
  const trail = state.key === key ? state.trail : [];
  const go = (trail: Position[]) => setState({ key, trail });
  return {
    position: trail[trail.length - 1] as Position | undefined,
    pager: (next?: Position) => (trail.length > 0 || !!next) && (
      <nav className="flush-footer" aria-label="Pages">
        <span>Page {trail.length + 1}</span>
        <div className="actions">
          <button className="button small" disabled={!trail.length} onClick={() => go(trail.slice(0, -1))}>
            Previous
          </button>
          <button className="button small" disabled={!next} onClick={() => next && go([...trail, next])}>Next</button>
        </div>
      </nav>
    ),
  };
}
