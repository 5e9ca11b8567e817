/// The JSON type of a ``FieldKind``, from which the management API derives its schemas.
public indirect enum FieldType: Sendable {
    /// One field of an object.
    public struct Member: Sendable {
        /// The name in JSON.
        public let name: String
        /// The type of the value.
        public let type: FieldType
        /// Whether the field is always written.
        public let isRequired: Bool
    }

    case flag, integer, unsigned, number, text, any
    /// One of these strings.
    case choice([String])
    case list(FieldType)
    /// An object with any keys.
    case map(FieldType)
    case object([Member])
    case nullable(FieldType)
    /// A type with its name in the OpenAPI document, which generated clients depend on.
    case named(String, FieldType)
}
