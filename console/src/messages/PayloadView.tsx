import { useMemo, useState } from "react";
import { formatBytes } from "../components/format";
import { Choice, Segmented } from "../components/Inputs";
import { hexBytesMax, hexDump, indentJson, ShownPayload, shownBytesMax, toText } from "./payload";

type Format = "text" | "json" | "hex";

const formats: Choice<Format>[] = [["text", "Text"], ["json", "JSON"], ["hex", "Hex"]];

interface Props {
  title: string;
  payload: ShownPayload;
  /** The address of all the bytes, as a file. */
  downloadUrl?: string;
}

/** Bytes as text, JSON or hex. */
export function PayloadView({ title, payload, downloadUrl }: Props) {
  const text = useMemo(() => toText(payload.bytes), [payload]);
  const json = useMemo(() => (payload.isBinary ? undefined : indentJson(text)), [text]);
  const [format, setFormat] = useState<Format>(payload.isBinary ? "hex" : json ? "json" : "text");
  const limit = format === "hex" ? hexBytesMax : shownBytesMax;
  return (
    <div>
      <div className="action-row">
        <h3>{title}</h3>
        <div className="actions">
          <Segmented
            aria-label={`${title} format`} value={format} onChange={setFormat}
            choices={formats.filter(([choice]) => choice !== "json" || json)}
          />
          {downloadUrl && <a className="button small" href={downloadUrl} download>Download</a>}
        </div>
      </div>
      <pre className={format === "hex" ? "payload" : "payload wrapped"} tabIndex={0} aria-label={title}>
        {format === "hex" ? hexDump(payload.bytes) : format === "json" ? json : text}
      </pre>
      {payload.size > limit && <small>Showing the first {formatBytes(limit)} of {formatBytes(payload.size)}.</small>}
    </div>
  );
}
