import WiberJSON

/// A snapshot of the consumers guide: the consumer, its three topics and its workers.
struct ConsumerPicture: Equatable {
    /// The state of a message for the consumer.
    enum State: String {
        /// It was never delivered, and any worker may get it.
        case ready
        /// An earlier message with its key is not finished.
        case blocked
        case inFlight = "in-flight"
        /// Its ack wait has ended, and it waits for a worker.
        case overdue
        /// A worker has returned it, and it waits for the end of a delay or for a worker.
        case returned
        /// The consumer has given up, and the dead-letter topic has not confirmed its copy yet.
        case failed
        case dead, done

        var isFinished: Bool { self == .dead || self == .done }
    }

    /// A message in the topic, in its delay queue or in the dead-letter topic.
    struct Message: Equatable {
        let sequence: UInt64
        let label: String
        /// The last token of its subject.
        let key: String
        var state = State.ready
        var deliveries: UInt64 = 0
        /// The end of its ack wait or delay, in the timeline's time.
        var deadline: Int64?
        /// The header `Wiber-Dead-Reason` of a dead letter.
        var reason: String?
    }

    /// A worker's own view.
    struct Worker: Equatable {
        var isUp = true
        /// The label of the message that it works on.
        var job: String?
        var attempt: UInt64 = 0
    }

    static let name = "ship"
    static let deadLetterTopic = "failed-orders"
    /// The ack wait, in seconds.
    static let ackWait: UInt64 = 2
    static let deliveriesMax: UInt64 = 3

    /// The index of the node that runs the consumer, if any does.
    var host: Int?
    var messages: [Message] = []
    var delayed: [Message] = []
    var deadLetters: [Message] = []
    var workers = [Worker(), Worker()]

    /// A message in the topic.
    subscript(label: String) -> Message? { messages.first { $0.label == label } }

    /// The labels of the messages in a state, joined.
    func labels(_ state: State) -> String {
        messages.filter { $0.state == state }.map(\.label).joined()
    }

    /// The number of workers that are running and have no message.
    var idleCount: Int { workers.count { $0.isUp && $0.job == nil } }

    static func describeSettings(into json: inout JSONWriter) {
        json.field("name", name)
        json.field("ackWait", ackWait * 1_000)
        json.field("maxDeliver", deliveriesMax)
        json.field("deadLetterTopic", deadLetterTopic)
    }

    func write(into json: inout JSONWriter) {
        json.field("node", host.map(GuideNode.name))
        for (name, list) in [("messages", messages), ("delayed", delayed), ("dead", deadLetters)] {
            json.array(name, list) { json, message in
                json.object { json in
                    json.field("sequence", message.sequence)
                    json.field("text", message.label)
                    json.field("key", message.key)
                    json.field("state", message.state.rawValue)
                    json.field("deliveries", message.deliveries)
                    json.field("deadline", millisecondsOf: message.deadline)
                    json.field("reason", message.reason)
                }
            }
        }
        json.array("workers", workers.indices) { json, index in
            json.object { json in
                json.field("name", GuideWorkers.name(index))
                json.field("up", workers[index].isUp)
                json.field("job", workers[index].job)
                json.field("attempt", workers[index].attempt)
            }
        }
    }
}
