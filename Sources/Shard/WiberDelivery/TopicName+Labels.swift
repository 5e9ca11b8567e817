package import WiberBase

extension TopicName {
    /// The labels that identify the topic in a metric, with `account` only outside the global one.
    package var metricLabels: [(String, String)] { metricLabels(as: "topic") }

    func metricLabels(as label: String) -> [(String, String)] {
        (account.isGlobal ? [] : [("account", account.description)]) + [(label, name.text)]
    }
}
