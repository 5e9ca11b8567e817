/// Turns the difference between two snapshots of the consumer into events.
///
/// A delivery becomes an event only when its worker receives it.
extension ConsumerPicture {
    func events(since old: ConsumerPicture) -> [GuideEvent] {
        var events: [GuideEvent] = []
        func note(_ kind: GuideEvent.Kind, _ label: String?, _ text: String) {
            var event = GuideEvent(kind, on: host, text)
            event.labels = label.map { [$0] } ?? []
            events.append(event)
        }
        if let host, host != old.host {
            note(.resumed, nil, "\(GuideNode.name(host)) takes over the consumer")
        }
        for label in delayed.map(\.label) where !old.delayed.contains(where: { $0.label == label })
        {
            note(.delayed, label, "\(label) is stored as a delayed message")
        }
        for message in messages where message.state != old[message.label]?.state {
            let label = message.label
            if old[label] == nil {
                let isDue = old.delayed.contains { $0.label == label }
                let text = "\(label) \(isDue ? "is due, and gets" : "is stored with") the sequence"
                note(isDue ? .due : .queued, label, "\(text) \(message.sequence)")
            }
            switch message.state {
            case .ready, .inFlight: break
            case .blocked: note(.blocked, label, "\(label) waits for its key, \(message.key)")
            case .overdue: note(.overdue, label, "The ack wait of \(label) ends")
            case .returned: note(.returned, label, "The consumer takes \(label) back")
            case .failed: note(.givenUp, label, "The consumer gives up on \(label)")
            case .dead: note(.deadLettered, label, "\(Self.deadLetterTopic) has a copy of \(label)")
            case .done: note(.settled, label, "The consumer marks \(label) as done")
            }
        }
        return events
    }
}
