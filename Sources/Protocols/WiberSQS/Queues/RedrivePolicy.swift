package import WiberAppProtocol
import WiberBase
import WiberJSON

/// The attribute `RedrivePolicy`, which stands for the settings `dead_queue` and `attempts`.
package struct RedrivePolicy: Equatable, Sendable {
    private static let receiveRange: ClosedRange<UInt64> = 1...1_000

    package let target: QueueName
    /// The number of receives after which a message moves.
    package let receiveCount: UInt64

    package init(target: QueueName, receiveCount: UInt64) {
        self.target = target
        self.receiveCount = receiveCount
    }

    /// Reads the attribute, or returns `nil` for the empty one that removes a policy.
    ///
    /// - Throws: `InvalidParameterValue`.
    package init?(_ text: [UInt8]) throws(Problem) {
        let attribute = QueueAttribute.redrivePolicy
        let (targetKey, countKey) = ("deadLetterTargetArn", "maxReceiveCount")
        guard let json = try attribute.object(in: text, with: [targetKey, countKey]) else {
            return nil
        }
        // AWS takes a number or a string, and documents the default.
        let given = json.number(countKey) ?? json.text(countKey).flatMap { UInt64($0) }
        guard let count = json[countKey] == nil ? 10 : given, Self.receiveRange.contains(count)
        else {
            throw attribute.invalid("\(countKey) must be a number from 1 to 1000")
        }
        target = try attribute.queue(json.text(targetKey) ?? "", in: targetKey)
        receiveCount = count
    }

    /// Returns the settings of a queue with a policy, or without one.
    package static func settings(of policy: RedrivePolicy?) -> QueueChanges.Settings {
        [
            "dead_queue": policy?.target.topic.text ?? "none",
            "attempts": policy.map { "\($0.receiveCount)" } ?? "none",
        ]
    }

    /// Returns the attribute as AWS writes it.
    package func text(at site: Site) -> String {
        #"{"deadLetterTargetArn":"\#(site.arn(of: target))","maxReceiveCount":\#(receiveCount)}"#
    }
}

/// The attribute `RedriveAllowPolicy`, which stands for the setting `dead_sources`.
package struct RedriveAllowPolicy: Equatable, Sendable {
    /// The queues that may use this one as their dead-letter queue; `nil` for all.
    package let sources: [QueueName]?

    package init(sources: [QueueName]?) { self.sources = sources }

    /// Reads the attribute, of which the empty one allows all queues.
    ///
    /// - Throws: `InvalidParameterValue`.
    package init(_ text: [UInt8]) throws(Problem) {
        let attribute = QueueAttribute.redriveAllowPolicy
        let (permissionKey, listKey) = ("redrivePermission", "sourceQueueArns")
        guard let json = try attribute.object(in: text, with: [permissionKey, listKey]) else {
            sources = nil
            return
        }
        let count = json.elements(listKey).count
        switch json.text(permissionKey) {
        case "allowAll" where count == 0: sources = nil
        case "denyAll" where count == 0: sources = []
        case "byQueue" where (1...JobQueue.deadSourcesMax).contains(count):
            let arns = json.texts(listKey)
            sources = try (arns.count == count ? arns : [""]).map { arn throws(Problem) in
                try attribute.queue(arn, in: listKey)
            }
        case _:
            throw attribute.invalid(
                "\(permissionKey) must be allowAll, denyAll, or byQueue with 1 to"
                    + " \(JobQueue.deadSourcesMax) \(listKey)"
            )
        }
    }

    /// The value of `dead_sources`.
    package var setting: String {
        guard let sources else { return "all" }
        return sources.isEmpty ? "none" : sources.map(\.topic.text).joined(separator: ",")
    }

    /// Returns the attribute as AWS writes it; `nil` for the default.
    package func text(at site: Site) -> String? {
        guard let sources else { return nil }
        guard !sources.isEmpty else { return #"{"redrivePermission":"denyAll"}"# }
        let arns = sources.map { "\"\(site.arn(of: $0))\"" }.joined(separator: ",")
        return #"{"redrivePermission":"byQueue","sourceQueueArns":[\#(arns)]}"#
    }
}

extension QueueAttribute {
    private static let policyLengthMax = 4_096

    /// Returns whether two values of the attribute mean the same; `nil` stands for an absent one.
    package func isSame(_ left: String?, _ right: String) -> Bool {
        let texts = [left ?? "", right].map { Array($0.utf8) }
        switch self {
        case .redrivePolicy: return (try? RedrivePolicy(texts[0])) == (try? RedrivePolicy(texts[1]))
        case .redriveAllowPolicy:
            return (try? RedriveAllowPolicy(texts[0])) == (try? RedriveAllowPolicy(texts[1]))
        case _: return left == right
        }
    }

    /// Reads a policy, which is `nil` if it is empty.
    fileprivate func object(in text: [UInt8], with names: [String]) throws(Problem) -> JSONObject? {
        guard !text.isEmpty else { return nil }
        guard text.count <= Self.policyLengthMax, XMLText.isValid(text),
            let json = JSONObject(text),
            json.names.allSatisfy(names.contains)
        else { throw invalid("use a JSON object with \(names.joined(separator: " and "))") }
        return json.names.isEmpty ? nil : json
    }

    fileprivate func queue(_ arn: String, in field: String) throws(Problem) -> QueueName {
        let parts = Array(arn.utf8).split(
            separator: UInt8(ascii: ":"),
            omittingEmptySubsequences: false
        )
        guard parts.count == 6, parts[0].elementsEqual("arn".utf8),
            parts[2].elementsEqual("sqs".utf8),
            let name = try? QueueName(address: Array(arn.utf8)[...])
        else { throw invalid("\(field) needs the ARN of a queue") }
        guard name.topic != "none", name.topic != "all" else {
            throw invalid("the name \(name) is a keyword of Wiber's settings. Use another queue")
        }
        return name
    }

    fileprivate func invalid(_ reason: String) -> Problem {
        .invalid("Invalid \(rawValue): \(reason).")
    }
}
