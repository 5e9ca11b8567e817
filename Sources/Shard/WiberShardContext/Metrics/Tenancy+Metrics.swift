package import WiberBase

extension Tenancy {
    /// One series for each account and limit that has had a refusal.
    package var metrics: [Metric] {
        refusals.sorted { $0.key < $1.key }.flatMap { account, counts in
            counts.sorted { $0.key.rawValue < $1.key.rawValue }.map { limit, count in
                var metric = Metric.counter(
                    "wiber_account_refusals_total",
                    "Requests that this node refused because of a limit of their account.",
                    count
                )
                metric.labels = [("account", account.description), ("limit", limit.rawValue)]
                return metric
            }
        }
    }
}
