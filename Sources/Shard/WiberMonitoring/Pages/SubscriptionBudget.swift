import WiberFrontend

/// Limits the subscriptions in one report, before they are written.
///
/// A tenant chooses their number and their texts, and JSON can make a text six times as long.
struct SubscriptionBudget {
    private(set) var count = MonitoringQuery.rowsMax
    private var bytes = 1 << 20

    /// Returns the first subscriptions, as far as the budget allows.
    mutating func take(_ all: [RouterInspector.Subscription]) -> [RouterInspector.Subscription] {
        let taken = all.prefix { subscription in
            guard count > 0, bytes > 0 else { return false }
            let interest = subscription.interest
            for text in [interest.subject, interest.queue ?? [], subscription.client?.sid ?? []] {
                bytes -= text.count + 5 * text.count { $0 < 0x20 || $0 > 0x7e }
            }
            count -= 1
            return true
        }
        if bytes <= 0 { count = 0 }
        return Array(taken)
    }
}
