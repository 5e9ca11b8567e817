import { useEffect, useState } from "react";
import { Tone, withCode } from "./Status";

interface Toast {
  text: string;
  tone: Tone;
}

let show: (toast: Toast) => void = () => {};

/** Reports the result of an action for a few seconds. It replaces the previous report. */
export function showToast(text: string, tone: Tone = "ok") {
  show({ text, tone });
}

export function Toasts() {
  const [toast, setToast] = useState<Toast>();
  useEffect(() => {
    show = setToast;
    if (!toast) return;
    const timer = setTimeout(() => setToast(undefined), toast.tone === "ok" ? 4000 : 10_000);
    return () => clearTimeout(timer);
  }, [toast]);
  return (
    <div className="toasts" role="status">
      {toast && (
        <div className={`toast tone-${toast.tone}`}>
          <span className="status-dot" /><span>{withCode(toast.text)}</span>
        </div>
      )}
    </div>
  );
}
