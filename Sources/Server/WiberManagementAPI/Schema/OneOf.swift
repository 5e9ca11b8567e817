/// A string that this release sets to one of `Cases`, and that a later release may set to others.
@propertyWrapper
package struct OneOf<Cases: NamedCases>: Codable, Sendable, CustomSchema {
    package static var schema: Schema { Schema(Cases.self) }

    package var wrappedValue: String

    package init(wrappedValue: String) { self.wrappedValue = wrappedValue }

    package init(from decoder: any Decoder) throws { wrappedValue = try String(from: decoder) }

    package func encode(to encoder: any Encoder) throws { try wrappedValue.encode(to: encoder) }
}
