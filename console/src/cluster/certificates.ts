import { ClusterReportCertificate } from "../api/generated";
import { joinWithAnd } from "../components/format";
import { Condition } from "../components/Status";

export const certificateConditions: Record<ClusterReportCertificate["state"], Condition | undefined> = {
  ok: undefined,
  expiring: { tone: "warn", label: "Certificate expires soon" },
  expired: { tone: "bad", label: "Certificate expired" },
};

const kinds = { own: "The certificate", chain: "A chain certificate", authority: "An authority" };
const portNames: Record<string, string> = { clients: "client", http: "HTTP", peers: "peer" };

/** A sentence such as "The certificate of the client and peer ports expires on 2027-01-31 at 12:00 UTC." */
export function describeCertificate({ kind, ports, state, not_after: time }: ClusterReportCertificate): string {
  const names = `${joinWithAnd(ports.map((port) => portNames[port]))} ${ports.length === 1 ? "port" : "ports"}`;
  const verb = state === "expired" ? "expired" : "expires";
  return `${kinds[kind]} of the ${names} ${verb} on ${time.slice(0, 10)} at ${time.slice(11, 16)} UTC.`;
}
