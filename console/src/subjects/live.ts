import { LiveMessage } from "../api/generated";
import { prepare, ShownMessage } from "../messages/payload";

/** Gives a core NATS message a number, and the browser's time of its arrival. */
export function prepareLive({ size, reply_to, ...message }: LiveMessage, number: number): ShownMessage {
  return { ...prepare({ ...message, sequence: number, time: new Date().toISOString() }), size, replyTo: reply_to };
}
