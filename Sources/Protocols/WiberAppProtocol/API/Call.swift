public import WiberBase

/// A request with its route, and with its arguments and parameters decoded.
public struct Call: Sendable {
    /// The path of a route, in the form in which requests are matched.
    private struct Template {
        /// The byte that stands for an argument in ``pattern``.
        private static let argument = UInt8(ascii: "{")
        private static let slash = UInt8(ascii: "/")

        let route: Route
        /// The first eight bytes, which have no argument, and rule out most routes.
        let start: UInt64
        private let pattern: [UInt8]

        init(_ route: Route) {
            self.route = route
            pattern = route.path.utf8.split(separator: Self.slash).flatMap { segment in
                [Self.slash] + (segment.first == Self.argument ? [Self.argument] : Array(segment))
            }
            start = pattern.withUnsafeBytes(Self.start)
        }

        static func start(of path: UnsafeRawBufferPointer) -> UInt64 {
            path.count < 8 ? 0 : path.loadUnaligned(as: UInt64.self)
        }

        /// Returns the places of the arguments in a path that fits; a missing one is empty.
        func match(_ path: UnsafeRawBufferPointer) -> (Range<Int>, Range<Int>)? {
            var found: (Range<Int>, Range<Int>) = (0..<0, 0..<0)
            var offset: Int = 8
            for index in 8..<pattern.count {
                guard offset < path.count else { return nil }
                guard pattern[index] == Self.argument else {
                    guard path[offset] == pattern[index] else { return nil }
                    offset += 1
                    continue
                }
                // A cancel with the wrong method must not succeed as the status of another ID.
                let takesRest: Bool =
                    index == pattern.count - 1 && route != .getJob && route != .getWorkflow
                let slash: Int? =
                    takesRest ? nil : ByteSearch.firstIndex(of: Self.slash, in: path, from: offset)
                let place: Range<Int> = offset..<(slash ?? path.count)
                guard !place.isEmpty else { return nil }
                if found.0.isEmpty { found.0 = place } else { found.1 = place }
                offset = place.upperBound
            }
            return offset == path.count ? found : nil
        }
    }

    private static let templates: [Template] = Route.allCases.map(Template.init)
    private static let parametersMax = 32

    /// The operation.
    public let route: Route
    /// The arguments in the path, of which a missing one is empty.
    public let arguments: (first: ArraySlice<UInt8>, second: ArraySlice<UInt8>)
    private var parameters: [(name: QueryParameter, value: ArraySlice<UInt8>)] = []

    /// Finds the route of a request.
    ///
    /// - Throws: A problem with the status 404, 405, or 400 for a parameter that the route lacks.
    public init(_ head: RequestHead) throws(Problem) {
        let path: ArraySlice<UInt8> = head.path
        var others: [Route] = []
        let match: (Route, Range<Int>, Range<Int>)? = path.withUnsafeBytes { text in
            let start: UInt64 = Template.start(of: text)
            for index in Self.templates.indices where Self.templates[index].start == start {
                guard let (first, second) = Self.templates[index].match(text) else { continue }
                let route: Route = Self.templates[index].route
                if head.verb == route.verb || head.verb == .head && route.allowsHead {
                    return (route, first, second)
                }
                others.append(route)
            }
            return nil
        }
        guard let (route, first, second) = match else { throw Self.mismatch(allowing: others) }
        func argument(_ place: Range<Int>) throws(Problem) -> ArraySlice<UInt8> {
            let base: Int = path.startIndex
            return try Self.decode(path[(base + place.lowerBound)..<(base + place.upperBound)])
        }
        self.route = route
        arguments = (try argument(first), try argument(second))
        try read(head.query)
    }

    /// Explains why no route matches; `others` have the path, but another method.
    private static func mismatch(allowing others: [Route]) -> Problem {
        guard !others.isEmpty else {
            let text = "No route has this path. GET /openapi.json describes all routes."
            return Problem(404, "no_route", text)
        }
        let methods: [String] = others.flatMap { [$0.method] + ($0.allowsHead ? ["HEAD"] : []) }
        let allowed: String = methods.joined(separator: ", ")
        var problem = Problem(405, "bad_method", "Use one of these methods: \(allowed).")
        problem.allowedMethods = allowed + ", OPTIONS"
        return problem
    }

    /// The first value of a parameter.
    public subscript(name: QueryParameter) -> ArraySlice<UInt8>? {
        parameters.first { $0.name == name }?.value
    }

    /// All values of a parameter.
    public func values(of name: QueryParameter) -> [[UInt8]] {
        parameters.filter { $0.name == name }.map { Array($0.value) }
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

    private mutating func read(_ query: ArraySlice<UInt8>) throws(Problem) {
        var rest: ArraySlice<UInt8> = query
        while !rest.isEmpty {
            let pair: ArraySlice<UInt8> = rest.prefix { $0 != UInt8(ascii: "&") }
            rest = rest.dropFirst(pair.count + 1)
            if pair.isEmpty { continue }
            let known: [QueryParameter] = route.parameters
            let text: ArraySlice<UInt8> = pair.prefix { $0 != UInt8(ascii: "=") }
            // A misspelled filter must not give the client every message.
            guard let name = known.first(where: { text.elementsEqual($0.rawValue.utf8) }) else {
                let names = known.isEmpty ? "none" : known.map(\.rawValue).joined(separator: ", ")
                throw .malformed("Unknown parameter '\(text.shown)'. This route has: \(names).")
            }
            guard name == .subject || self[name] == nil, parameters.count < Self.parametersMax
            else {
                throw .malformed("The parameter `\(name.rawValue)` occurs too often.")
            }
            var value: ArraySlice<UInt8> = pair.dropFirst(text.count + 1)
            let plus = UInt8(ascii: "+")
            if value.contains(plus) { value = value.map { $0 == plus ? 0x20 : $0 }[...] }
            parameters.append((name, try Self.decode(value)))
        }
    }

    private static func decode(_ text: ArraySlice<UInt8>) throws(Problem) -> ArraySlice<UInt8> {
        guard let decoded = Escaping.percent.unescaped(text) else {
            throw .malformed("The URL has a malformed escape. Write a percent sign as %25.")
        }
        return decoded
    }
}

extension Route {
    /// Whether the route also answers the method `HEAD`.
    fileprivate var allowsHead: Bool { self == .getKey || self == .describe }
}
