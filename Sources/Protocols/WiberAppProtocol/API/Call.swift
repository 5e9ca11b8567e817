public import WiberBase

/// A request with its route, and with its arguments and parameters decoded.
public struct Call: Sendable {
    private typealias Template = (route: Route, method: [UInt8], segments: [[UInt8]?])

    /// The segments of each route's path, of which an argument is `nil`.
    private static let templates: [Template] = Route.allCases.map { route in
        let segments = route.path.utf8.split(separator: UInt8(ascii: "/"))
        return (
            route, Array(route.method.utf8),
            segments.map { $0.first == UInt8(ascii: "{") ? nil : Array($0) }
        )
    }
    private static let parametersMax = 32

    /// The operation.
    public let route: Route
    /// The arguments in the path, in their order.
    public private(set) var arguments: [[UInt8]] = []
    private var parameters: [(name: QueryParameter, value: [UInt8])] = []

    /// Finds the route of a request.
    ///
    /// - Throws: A problem with the status 404, 405, or 400 for a parameter that the route lacks.
    public init(_ head: RequestHead) throws(Problem) {
        let isHead = head.method.elementsEqual("HEAD".utf8)
        var others: [String] = []
        for template in Self.templates {
            guard let found = Self.arguments(in: head.path, template.segments) else { continue }
            // A cancel with the wrong method must not succeed as the status of another ID.
            if template.route == .getJob, found[1].contains(UInt8(ascii: "/")) { continue }
            let hasHead = template.route == .getKey || template.route == .describe
            guard head.method.elementsEqual(template.method) || isHead && hasHead else {
                others += [template.route.method] + (hasHead ? ["HEAD"] : [])
                continue
            }
            route = template.route
            for text in found { arguments.append(try Self.decode(text)) }
            if !head.query.isEmpty { try read(head.query) }
            return
        }
        guard !others.isEmpty else {
            let text = "No route has this path. GET /openapi.json describes all routes."
            throw Problem(404, "no_route", text)
        }
        let allowed = others.joined(separator: ", ")
        var problem = Problem(405, "bad_method", "Use one of these methods: \(allowed).")
        problem.allowedMethods = allowed + ", OPTIONS"
        throw problem
    }

    /// The first value of a parameter.
    public subscript(name: QueryParameter) -> ArraySlice<UInt8>? {
        parameters.first { $0.name == name }?.value[...]
    }

    /// All values of a parameter.
    public func values(of name: QueryParameter) -> [[UInt8]] {
        parameters.filter { $0.name == name }.map(\.value)
    }

    /// Reads a parameter that is a number in `range`.
    public func number(
        _ name: QueryParameter,
        in range: ClosedRange<UInt64>
    ) throws(Problem) -> UInt64? {
        guard let text = self[name] else { return nil }
        guard let number = UInt64(text.shown), range.contains(number) else {
            let (low, high) = (range.lowerBound, range.upperBound)
            throw .malformed("Invalid `\(name.rawValue)`: use a number from \(low) to \(high).")
        }
        return number
    }

    /// Reads a parameter that is a duration such as `1m30s`, or a number of seconds.
    public func duration(
        _ name: QueryParameter,
        atMost limit: Instant.Span
    ) throws(Problem) -> Instant.Span? {
        guard let text = self[name] else { return nil }
        let withUnit = text.decimal == nil ? text : text + "s".utf8
        guard text.count <= 64, let span = DurationText.parse(withUnit), span <= limit else {
            let most = DurationText.format(nanoseconds: limit.nanoseconds)
            throw .malformed(
                "Invalid `\(name.rawValue)`: use a duration such as 30s, up to \(most)."
            )
        }
        return span
    }

    /// Returns the arguments of a path that fits a template, with their escapes.
    private static func arguments(
        in path: ArraySlice<UInt8>,
        _ segments: [[UInt8]?]
    ) -> [ArraySlice<UInt8>]? {
        var (rest, found) = (path, [ArraySlice<UInt8>]())
        for (index, literal) in segments.enumerated() {
            guard rest.popFirst() == UInt8(ascii: "/") else { return nil }
            let isLast = index == segments.count - 1
            let segment = isLast ? rest : rest.prefix { $0 != UInt8(ascii: "/") }
            guard literal.map({ segment.elementsEqual($0) }) ?? !segment.isEmpty else { return nil }
            if literal == nil { found.append(segment) }
            rest = rest.dropFirst(segment.count)
        }
        return found
    }

    private mutating func read(_ query: ArraySlice<UInt8>) throws(Problem) {
        let known = route.parameters
        for pair in query.split(separator: UInt8(ascii: "&")) {
            let text = pair.prefix { $0 != UInt8(ascii: "=") }
            // A misspelled filter must not give the client every message.
            guard let name = known.first(where: { text.elementsEqual($0.rawValue.utf8) }) else {
                let names = known.isEmpty ? "none" : known.map(\.rawValue).joined(separator: ", ")
                throw .malformed("Unknown parameter '\(text.shown)'. This route has: \(names).")
            }
            guard name == .subject || self[name] == nil, parameters.count < Self.parametersMax
            else {
                throw .malformed("The parameter `\(name.rawValue)` occurs too often.")
            }
            let value = pair.dropFirst(text.count + 1).map { $0 == UInt8(ascii: "+") ? 0x20 : $0 }
            parameters.append((name, try Self.decode(value[...])))
        }
    }

    private static func decode(_ text: ArraySlice<UInt8>) throws(Problem) -> [UInt8] {
        guard let decoded = Escaping.percent.decode(text) else {
            throw .malformed("The URL has a malformed escape. Write a percent sign as %25.")
        }
        return decoded
    }
}
