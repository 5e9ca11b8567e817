import Foundation
import Testing

@testable import WiberGuides

/// The story on clocks, decoded from the JSON that the viewer draws.
///
/// Times are in milliseconds.
struct ClockStory: Decodable {
    struct Event: Decodable {
        let t: Double
        let kind: String
        let node: String?
        let caption: String?
        let rule: [String: String]?
    }

    struct Reading: Decodable {
        let t: Double
        let node: String
        let clusterError: Double
        let hlc: Double
        let lamport: Int
    }

    struct Message: Decodable {
        let t: Double
        let arrives: Double
        let from: String
        let to: String
        let kind: String
    }

    struct Point: Decodable {
        let t: Double
        let kind: String
        let node: String
        let lamport: Int
        let label: String?
        let to: String?
        let flight: Int?
    }

    let end: Double
    let events: [Event]
    let clocks: [Reading]
    let messages: [Message]
    let points: [Point]

    static func load() throws -> ClockStory {
        try JSONDecoder().decode(Self.self, from: Data(GuideScript.json(of: .clocks)))
    }

    var steps: [Event] { events.filter { $0.caption != nil } }

    /// The step that the viewer shows with this number, counted from 1.
    func step(_ number: Int) -> Event { steps[number - 1] }

    /// A node's row in the table of clocks.
    func row(of node: String?, at time: Double) throws -> Reading {
        try #require(clocks.last { $0.node == node && $0.t <= time })
    }
}
