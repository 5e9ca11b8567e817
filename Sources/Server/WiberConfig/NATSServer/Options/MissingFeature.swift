/// A feature of nats-server whose flags and keys are refused with an explanation.
enum MissingFeature: CaseIterable {
    case cluster
    case accounts

    /// Finds the feature of a flag or key.
    init?(named name: String) {
        guard let feature = Self.allCases.first(where: { $0.names.contains(name) }) else {
            return nil
        }
        self = feature
    }

    /// Why the feature is refused, and what to do instead.
    var reason: String {
        switch self {
        case .cluster:
            "Under the name nats-server, it runs a single node. For a cluster, use `wiber serve"
                + " --config` or `wiber cluster up`."
        case .accounts:
            "Accounts and operator JWTs are not available. List the users under `authorization`."
        }
    }

    private var names: [String] {
        switch self {
        case .cluster:
            [
                "cluster", "cluster_listen", "cluster_name", "cluster_advertise", "routes",
                "no_advertise", "connect_retries",
            ]
        case .accounts: ["accounts", "operator", "resolver", "resolver_preload", "system_account"]
        }
    }
}
