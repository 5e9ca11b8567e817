/// A header that Wiber reads or writes, or a family of headers whose names have the same start.
///
/// `Header+Table.swift` has the rows. They hold only constants, so the compiler initializes them
/// statically, and the path of a message can use them without a lock or an allocation.
package struct Header: UTF8Text {
    /// The side that gives a header its value.
    package enum Writer: Sendable {
        case client
        case server
    }

    /// The ways in which a node treats a header differently from an application's own.
    package struct Rules: OptionSet, Sendable {
        package let rawValue: UInt16

        package init(rawValue: UInt16) { self.rawValue = rawValue }

        /// A job queue refuses a publish with the header.
        ///
        /// A client's header would delete a job, or would reveal or change the job of another key.
        /// A server's header is one that workers trust, so it is refused in every spelling.
        package static let refusedInJob = Self(rawValue: 1 << 0)
        /// A publish with the header cannot be delayed.
        package static let refusedInDelay = Self(rawValue: 1 << 1)
        /// A message loses the header when it is delayed.
        package static let removedInDelay = Self(rawValue: 1 << 2)
        /// The increment of a counter cannot have the header.
        package static let refusedInCounter = Self(rawValue: 1 << 3)
        /// The topic of another account refuses the header, which sets or cancels a timer.
        package static let refusedAcrossAccounts = Self(rawValue: 1 << 4)
        /// A dead letter loses the header, which applies only to the first publish.
        package static let removedInDeadLetter = Self(rawValue: 1 << 5)
        /// The run of a schedule does not inherit the header.
        package static let removedInRun = Self(rawValue: 1 << 6)
        /// A republish or a direct get describes the message with it, and removes a publisher's own.
        package static let describesMessage = Self(rawValue: 1 << 7)
        /// A publish on the application port may have the header.
        package static let allowedOverHTTP = Self(rawValue: 1 << 8)
        /// The write of a key on the application port may have the header too.
        package static let allowedForKeys = Self(rawValue: 1 << 9)
        /// The application port refuses the names of this family that no row allows.
        package static let reservedOverHTTP = Self(rawValue: 1 << 10)
        /// An MQTT user property with a name of this family does not become a header of that name.
        package static let reservedOverMQTT = Self(rawValue: 1 << 11)
    }

    /// The rows for one feature, which are one table of the reference page.
    package struct Section: Sendable {
        package let title: String
        /// Markdown, whose links are relative to the reference page.
        package let introduction: String
        package let headers: [Header]

        init(_ title: String, _ introduction: String, _ headers: [Header]) {
            self.title = title
            self.introduction = introduction
            self.headers = headers
        }
    }

    /// The name without a colon, or the start of a family's names.
    package let name: StaticString
    package let isFamily: Bool
    package let writer: Writer
    /// One line of plain text, for the reference page and for OpenAPI.
    package let meaning: StaticString
    /// The row's own rules, which add to those of its family.
    package let rules: Rules

    init(_ name: StaticString, _ writer: Writer, _ meaning: StaticString, _ rules: Rules = []) {
        self.name = name
        isFamily = false
        self.writer = writer
        self.meaning = meaning
        self.rules = rules
    }

    init(family: StaticString, _ writer: Writer, _ meaning: StaticString, _ rules: Rules = []) {
        name = family
        isFamily = true
        self.writer = writer
        self.meaning = meaning
        self.rules = rules
    }

    /// Returns the rows that have all of `rules`; a caller on the path of a message keeps the result.
    package static func all(with rules: Rules = []) -> [Header] {
        sections.flatMap(\.headers).filter { $0.rules.isSuperset(of: rules) }
    }

    /// The headers of a stored job that only the queue's leader has a use for.
    package static let internalToQueues: [Header] = [.workflowPlace, .predecessor]

    /// The bytes of the name.
    package var utf8: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
    }

    /// The name.
    package var description: String { name.description }
}

extension Slice<UnsafeRawBufferPointer> {
    /// Whether this line of a header block has that header, or one of that family, in exact case.
    package func isHeader(_ header: Header) -> Bool {
        UnsafeRawBufferPointer(rebasing: self).isHeader(header)
    }

    /// Whether this line of a header block has one of these headers, in exact case.
    package func isHeader(among headers: [Header]) -> Bool { headers.contains { isHeader($0) } }
}

extension UnsafeRawBufferPointer {
    @inline(__always)
    func isHeader(_ header: Header) -> Bool {
        let length = header.name.utf8CodeUnitCount
        return (header.isFamily || count > length && self[length] == UInt8(ascii: ":"))
            && starts(withName: header.name)
    }
}

extension [UInt8] {
    /// Ends the current line of a header block, and appends the next one up to its value.
    package mutating func startLine(of header: Header) {
        appendLiteral("\r\n")
        appendLiteral(header.name)
        appendLiteral(": ")
    }
}
