/// What helps against damage.
public enum Remedy: String, Sendable {
    /// The next start puts it right, and so does ``LogRepair``.
    case start
    /// The node starts, and other replicas have what is missing.
    case replicas
    /// Nothing here: the node refuses to start.
    case none

    /// The same for people.
    public var text: String {
        switch self {
        case .start: "the node repairs this at its next start"
        case .replicas:
            "the node fetches this from other replicas at its next start; a single node"
                + " refuses to start"
        case .none: "this cannot be repaired, and the node refuses to start"
        }
    }
}

/// One damage, and what helps against it.
public struct Finding: Hashable, Sendable {
    /// What is damaged.
    public var damage: Damage
    /// What helps.
    public var remedy: Remedy

    init(_ damage: Damage, _ remedy: Remedy) {
        self.damage = damage
        self.remedy = remedy
    }
}

extension Damage {
    /// What helps, as far as the damage itself says.
    var remedy: Remedy {
        switch cure {
        case .entry, .file, .start: .replicas
        case .bytes: .start
        case nil: .none
        }
    }
}
