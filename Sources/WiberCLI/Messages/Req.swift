import ArgumentParser
import WiberAdminClient
import WiberConfig

/// The command `wiber req`.
struct Req: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Send a request and show the replies.",
        discussion: """
            Works with any NATS server. Without a payload, all of standard input is the request.

            Examples:
              wiber req time.now ""
              wiber req echo "hello {{Count}}" --templates --count 3
              wiber req orders.price "42" -H Currency:EUR --replies 2 --timeout 500ms
            """,
        aliases: ["request"]
    )
    @Argument(help: "The subject to send the request to.") var subject: ProtocolToken
    @Argument(help: "The request body. It may be empty.") var payload: String?
    @Option(help: ArgumentHelp("Send this many requests, one after the other.", valueName: "n"))
    var count = 1
    @Option(help: ArgumentHelp("Wait for this many replies to each request.", valueName: "n"))
    var replies = 1
    @Option(help: ArgumentHelp("Wait this long for replies, such as 2s.", valueName: "duration"))
    var timeout = TimeArgument.seconds(5)
    @Flag(name: [.short, .long], help: "Print only the payloads, each followed by a newline.")
    var raw = false
    @OptionGroup var message: MessageOptions
    @OptionGroup var client: ClientOptions

    func validate() throws {
        guard (1...1_000_000_000).contains(count) else {
            throw ValidationError("--count must be from 1 to 1000000000.")
        }
        guard (1...65_536).contains(replies) else {
            throw ValidationError("--replies must be from 1 to 65536.")
        }
    }

    func run() throws {
        try client.guarded {
            let body = try payload.map { Array($0.utf8) } ?? PayloadFile.read("-")
            let server = try NATSCommandClient(servers: client.server, name: "wiber req")
            var shown = 0
            for number in 1...count {
                let answers = try server.request(
                    subject.text,
                    message.expand(body, number: number),
                    headers: message.fields,
                    count: replies,
                    within: timeout.duration
                )
                for answer in answers {
                    shown += 1
                    MessagePrinter(client.output, isRaw: raw).print(answer, number: shown)
                }
            }
        }
    }
}

/// The command `wiber reply`.
struct Reply: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Reply to requests.",
        discussion: """
            Works with any NATS server, and runs until Ctrl-C or --count. Several instances share \
            the requests unless each has its own --queue.

            Examples:
              wiber reply echo --echo
              wiber reply time.now "it is {{Time}}" --templates
              wiber reply orders.price "9.99" -H Currency:EUR --count 10
            """
    )
    @Argument(help: "The subject to listen on. Wildcards are allowed.") var subject: ProtocolToken
    @Argument(help: "The reply body. Empty by default.") var payload: String?
    @Flag(help: "Reply with the request's payload and headers.") var echo = false
    @Option(help: ArgumentHelp("Join this queue group.", valueName: "name")) var queue:
        ProtocolToken?
    @Option(help: ArgumentHelp("Exit after this many requests.", valueName: "n")) var count: Int?
    @OptionGroup var message: MessageOptions
    @OptionGroup var client: ClientOptions

    func validate() throws {
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
        if echo, payload != nil {
            throw ValidationError("Use either a payload or --echo, not both.")
        }
    }

    func run() throws {
        try client.guarded {
            let server = try NATSCommandClient(servers: client.server, name: "wiber reply")
            try server.subscribe(subject.text, queue: queue?.text ?? "wiber-reply")
            Terminal.printError("Replying to requests on \(subject).")
            let body = Array((payload ?? "").utf8)
            var number = 0
            while number < count ?? .max, let request = try server.next() {
                number += 1
                MessagePrinter(client.output).print(request, number: number)
                guard let reply = request.reply else { continue }
                let answer =
                    echo
                    ? request.payload
                    : message.expand(body, number: number, request: request.payload)
                let headers = echo ? request.headers + message.fields : message.fields
                try server.publish(reply, answer, headers: headers)
            }
            try server.flush()
        }
    }
}

/// A duration argument, such as `2s`.
struct TimeArgument: ExpressibleByArgument, CustomStringConvertible {
    let duration: Duration

    var description: String { "\(duration / .milliseconds(1))ms" }

    static func seconds(_ count: Int) -> TimeArgument { TimeArgument(duration: .seconds(count)) }

    private init(duration: Duration) { self.duration = duration }

    init?(argument: String) {
        guard let time = Quantities.nanoseconds(argument), time > 0 else { return nil }
        duration = .nanoseconds(Int64(clamping: time))
    }
}
