import Testing
import WiberBase

/// The requests of key-value and object store clients, on the stream `S`.
extension NodeHarness {
    /// A settled cluster in which `S` has the settings of a bucket, and these further ones.
    static func keyValueBucket(
        nodes: Int = 1,
        history: Int = 1,
        _ settings: String = ""
    ) -> NodeHarness {
        let bucket =
            #""max_msgs_per_subject":\#(history),"discard":"new","allow_rollup_hdrs":true,"#
            + #""allow_direct":true,"deny_delete":true"#
        return stream(
            nodes: nodes,
            replicas: nodes,
            bucket + (settings.isEmpty ? "" : ",") + settings
        )
    }

    /// The number of messages in `S` with its first and last sequence, such as `1 of 8...9`.
    func extent(at nodeIndex: Int = 0) -> String {
        let state = streams("INFO.S", at: nodeIndex).split(separator: #""state":"#).last ?? ""
        let (count, first, last) = (
            String(state).number(of: "messages"), String(state).number(of: "first_seq"),
            String(state).number(of: "last_seq")
        )
        return "\(count ?? 0) of \(first ?? 0)...\(last ?? 0)"
    }

    /// The sequence of a subject's newest message, or `nil` if it has none.
    func revision(of subject: String, at nodeIndex: Int = 0) -> UInt64? {
        let reply = streams("MSG.GET.S", #"{"last_by_subj":"\#(subject)"}"#, at: nodeIndex)
        #expect(!reply.contains("error") || reply.number(of: "err_code") == 10_037, "\(reply)")
        return reply.number(of: "seq")
    }

    /// Starts a push consumer, and returns its client once the creation is answered.
    func watcher(_ settings: String = #""deliver_policy":"all""#) -> TestClient {
        let client = natsClient(0)
        let config = #"{"deliver_subject":"to.\#(client.name)","ack_policy":"none",\#(settings)}"#
        let body = #"{"stream_name":"S","config":\#(config)}"#
        let request = "PUB $JS.API.CONSUMER.CREATE.S ack.\(client.name) \(body.utf8.count)"
        send(client, Array("SUB to.\(client.name) 2\r\n\(request)\r\n\(body)\r\n".utf8))
        #expect(run { !client.messages.isEmpty })
        run(for: .milliseconds(100))
        return client
    }

    /// Stores a message of `size` bytes on each subject, one after the other.
    func upload(_ subjects: [String], size: Int, headers: String = "") {
        let client = natsClient(0)
        let block = "NATS/1.0\r\n\(headers)\r\n"
        let (length, payload) = (block.utf8.count, String(repeating: "x", count: size))
        for subject in subjects {
            let count = client.messages.count
            let head = "HPUB \(subject) ack.\(client.name) \(length) \(length + size)\r\n"
            send(client, Array((head + block + payload + "\r\n").utf8))
            #expect(run { client.messages.count > count })
        }
        #expect(!client.replies.contains { $0.contains("error") })
    }

    /// Kills the only node, and starts it again.
    func restartNode() {
        kill(0)
        start(0)
        #expect(becomesReady(0))
    }
}

extension TestClient {
    /// The stream sequence and the number of pending messages of each delivery, such as `s2/p4`.
    var pushed: [String] {
        (messages + replies.filter { $0.hasPrefix("HMSG") }).compactMap { line in
            guard
                let subject = line.split(separator: " ").first(where: { $0.hasPrefix("$JS.ACK.") })
            else { return nil }
            let tokens = subject.split(separator: ".")
            return "s\(tokens[5])/p\(tokens[8])"
        }
    }
}
