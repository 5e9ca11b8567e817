/// Delayed sensor readings, and the window that puts them back in order.
extension GuideScript {
    func tellEventTime() throws(GuideError) {
        let (began, leader, _) = try opening()
        let window = GuideSubscriber.scriptWindow
        func reader(_ kind: GuideEvent.Kind, _ label: String) throws(GuideError) -> GuideEvent {
            try wait(for: kind, of: label, after: began) { $0.window == window }
        }
        try say(
            at: began,
            "Arrival order is not event order",
            """
            Sensors take readings A to G, in that order, but some readings are delayed on their \
            way. Each carries its event time: the moment at which it was taken. A subscriber wants \
            them in that order, and uses a window of \(window) ms.
            """
        ) { $0.stored.isEmpty }
        try publishReadings(through: leader)
        try say(
            at: try reader(.held, "A"),
            "The subscriber waits",
            """
            A is stored, but the subscriber holds it back. An older reading could still be on its \
            way.
            """
        ) { $0.stored == "A" && $0.delivered.isEmpty }
        try say(
            at: try reader(.released, "A"),
            "The watermark moves",
            """
            C arrives. The watermark follows \(window) ms behind the newest event time, and has \
            now passed A. A is delivered, and C is held.
            """
        ) { $0.stored == "AC" && $0.delivered == "A" }
        try say(
            at: try reader(.held, "B"),
            "B arrives after C",
            """
            The log has C before B, and a log never changes. But B is still ahead of the \
            watermark, so the subscriber can put it in its place.
            """
        ) { $0.stored == "ACB" && $0.delivered == "A" }
        try say(
            at: try reader(.released, "C"),
            "The order is restored",
            """
            E moves the watermark past B and C. The subscriber delivers B first, and then C.
            """
        ) { $0.stored == "ACBE" && $0.delivered == "ABC" }
        try say(
            at: try reader(.late, "D"),
            "D is too late",
            """
            G has moved the watermark past E, so E is already delivered. D was taken before E, but \
            arrives only now. The subscriber gets D at once, marked as late.
            """
        ) { $0.delivered == "ABCED" }
        try say(
            at: try reader(.released, "G"),
            "Now choose the window",
            """
            After a quiet second, the remaining readings are released. Move the slider: a longer \
            window has fewer late messages, but makes messages wait longer.
            """,
            rule: .window
        ) { $0.delivered == "ABCEDFG" }
    }

    private func publishReadings(through leader: Int) throws(GuideError) {
        // When each reading is taken and when it is published, in milliseconds.
        let readings: [(label: String, taken: UInt64, sent: UInt64)] = [
            ("A", 100, 110), ("C", 330, 340), ("B", 250, 440), ("E", 600, 610), ("G", 840, 850),
            ("D", 480, 950), ("F", 710, 1_050),
        ]
        var now: UInt64 = 0
        for (label, taken, sent) in readings {
            try publish(label, age: sent - taken, through: leader, pause: sent - now)
            now = sent
        }
    }
}
