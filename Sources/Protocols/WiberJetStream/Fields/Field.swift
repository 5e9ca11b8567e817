import WiberJSON

/// One row of a ``FieldTable``: a JSON field and the property of `Root` that holds it.
public struct Field<Root: Sendable>: Sendable {
    /// Whether a field is written while it has the value of the table's blank root.
    public enum Presence: Sendable {
        /// The field is always written.
        case always
        /// The field is left out.
        case omittedWhenEmpty
    }

    /// The changes that an update may make to a field.
    public enum Update<Value>: Sendable {
        /// Any change.
        case free
        /// No change.
        case fixed(APIError)
        /// The changes from an old value to a new one for which the closure returns `true`.
        case restricted(APIError, allows: @Sendable (_ old: Value, _ new: Value) -> Bool)
    }

    /// A row's state, as docs/compatibility.md lists it.
    public enum Support: Sendable {
        /// The field works, and an update may make any change to it.
        case updatable
        /// The field works, and an update may make only some changes to it.
        case restricted
        /// The field works, and an update may not change it.
        case fixed
        /// The field is refused unless it has its default.
        case unsupported
    }

    /// The name in JSON.
    public let name: String
    /// Whether the field works, and whether it may change.
    public let support: Support

    let type: FieldType
    let presence: Presence
    let read: @Sendable (inout Root, inout JSONReader) throws -> Void
    let write: @Sendable (Root, _ blank: Root, inout JSONWriter) -> Void
    private(set) var applyDefault: (@Sendable (inout Root, _ blank: Root) -> Void)?
    private(set) var refusal: (@Sendable (_ old: Root, _ new: Root) -> APIError?)?
    private(set) var differs: (@Sendable (Root, Root) -> Bool)?
    private(set) var destinations: (@Sendable (Root) -> [Destination])?
}

extension Field {
    /// Creates a row.
    ///
    /// The `default` replaces a value that is absent, `null` or equal to that of the blank root.
    public init<Value>(
        _ name: String,
        _ path: any WritableKeyPath<Root, Value> & Sendable,
        _ kind: FieldKind<Value>,
        _ presence: Presence = .omittedWhenEmpty,
        default standard: Value? = nil,
        update: Update<Value> = .free
    ) {
        self.name = name
        self.presence = presence
        type = kind.type
        let property = Property<Root, Value>(path)
        read = { [read = kind.read] root, json in
            if let value = try read(&json) { property.set(value, in: &root) }
        }
        write = { [write = kind.write] root, blank, json in
            guard presence == .always || !property.isEqual(in: root, and: blank) else { return }
            json.key(name)
            property.withValue(in: root) { write($0, &json) }
        }
        destinations = { kind.destinations($0[keyPath: path]) }
        differs = { $0[keyPath: path] != $1[keyPath: path] }
        if let standard {
            applyDefault = { root, blank in
                if property.isEqual(in: root, and: blank) { property.set(standard, in: &root) }
            }
        }
        switch update {
        case .free: support = .updatable
        case .fixed(let error):
            support = .fixed
            refusal = { $0[keyPath: path] == $1[keyPath: path] ? nil : error }
        case .restricted(let error, let allows):
            support = .restricted
            refusal = { old, new in
                let (old, new) = (old[keyPath: path], new[keyPath: path])
                return old == new || allows(old, new) ? nil : error
            }
        }
    }

    /// Creates a row for a feature that Wiber does not have.
    ///
    /// - Parameters:
    ///   - name: The name in JSON.
    ///   - feature: The words that follow "Wiber does not support".
    ///   - standard: The default as JSON. It is accepted, as are `null`, `false`, 0, `""`, `[]`
    ///     and `{}`.
    ///   - presence: Whether the default is written.
    /// - Returns: A row that stores nothing.
    public static func unsupported(
        _ name: String,
        _ feature: String,
        default standard: String = "false",
        _ presence: Presence = .omittedWhenEmpty
    ) -> Field {
        let accepted = [standard, "null", "false", "0", "\"\"", "[]", "{}"].map { Array($0.utf8) }
        return Field(name: name, support: .unsupported, type: .any, presence: presence) { _, json in
            let value = try json.rawValue()
            let compact =
                value.first == UInt8(ascii: "\"") ? Array(value) : value.filter { $0 > 32 }
            guard accepted.contains(compact) else { throw APIError.unsupported(feature) }
        } write: { _, _, json in
            guard presence == .always else { return }
            json.key(name)
            json.rawValue(standard.utf8)
        }
    }
}
