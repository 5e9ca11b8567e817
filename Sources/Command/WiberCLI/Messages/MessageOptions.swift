import ArgumentParser
import WiberClient
import WiberOperations

/// A header field on the command line.
struct HeaderArgument: ExpressibleByArgument {
    let field: Headers.Field

    init?(argument: String) {
        guard let field = Headers.Field(parsing: argument) else { return nil }
        self.field = field
    }
}

/// The options of commands that send messages.
struct MessageOptions: ParsableArguments {
    @Option(
        name: [.customShort("H"), .long],
        help: ArgumentHelp("Add a header. Can be repeated.", valueName: "key:value")
    )
    var header: [HeaderArgument] = []
    @Flag(
        help: """
            Expand {{Count}}, {{Time}}, {{TimeStamp}}, {{Unix}}, {{UnixNano}}, {{ID}} and \
            {{Random MIN MAX}} in the payload, and {{Request}} in a reply.
            """
    )
    var templates = false

    var headers: Headers { Headers(fields: header.map(\.field)) }

    /// The payload of message `number`, which counts from 1.
    func expand(_ body: [UInt8], number: Int, request: [UInt8] = []) -> [UInt8] {
        guard templates, let text = String(validating: body, as: UTF8.self) else { return body }
        return MessageTemplate(text).text(number: number, request: request)
    }
}
