import WiberBase
import WiberClientProtocols
import WiberConsumer
import WiberTime

/// The metadata keys with which a consumer asks for event-time order.
enum OrderMetadata {
    static let orderKey: ByteString = "wiber.order"
    static let windowKey: ByteString = "wiber.order.window"
    static let eventTime: ByteString = "event-time"
    static let windowDefault = Instant.Span.milliseconds(250)

    /// Returns the reorder window in nanoseconds, or 0 for log order.
    static func window(of settings: ConsumerConfiguration) throws(APIError) -> UInt64 {
        guard let order = settings.metadata[orderKey] else {
            guard settings.metadata[windowKey] == nil else {
                throw refusal("\(windowKey) requires \(orderKey) to be \(eventTime).")
            }
            return 0
        }
        guard order == eventTime else {
            throw refusal("Invalid \(orderKey): use \(eventTime), or none for log order.")
        }
        guard settings.ackPolicy != .all else {
            throw refusal(
                "Event-time order cannot be used with the ack policy all, which would also"
                    + " acknowledge messages that are still held. Use explicit or none."
            )
        }
        guard let text = settings.metadata[windowKey] else { return windowDefault.nanoseconds }
        guard let window = DurationText.parse(text.utf8), ReorderWindow.range.contains(window)
        else {
            throw refusal("Invalid \(windowKey): use a duration from 1ms to 1h, such as 250ms.")
        }
        return window.nanoseconds
    }

    /// Returns the metadata, with both keys added if only the `reorderWindow` was set.
    static func metadata(of settings: ConsumerConfiguration) -> [ByteString: ByteString] {
        var metadata = settings.metadata
        if settings.reorderWindow > 0, metadata[orderKey] == nil {
            metadata[orderKey] = eventTime
            metadata[windowKey] = "\(DurationText.format(nanoseconds: settings.reorderWindow))"
        }
        return metadata
    }

    private static func refusal(_ text: String) -> APIError { APIError(400, 10_003, text) }
}
