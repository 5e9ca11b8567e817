import WiberBase
import WiberConsumer

/// The rules for priority groups, with the codes and texts of nats-server.
enum PriorityRules {
    static let nameLengthMax = 16
    static let groupsMax = 64
    static let timeoutDefault: Int64 = 120_000_000_000

    static func check(_ settings: ConsumerConfiguration) throws(APIError) {
        let priority = settings.priority
        guard priority.policy != .none else {
            guard priority.groups.isEmpty else {
                throw APIError(
                    400,
                    10_196,
                    "consumer can not have priority groups when policy is none"
                )
            }
            guard priority.timeout == 0 else {
                throw APIError(400, 10_197, "PinnedTTL cannot be set when PriorityPolicy is none")
            }
            return
        }
        guard !settings.isPush else {
            throw APIError(400, 10_178, "priority groups can not be used with push consumers")
        }
        guard !priority.groups.isEmpty else {
            throw APIError(
                400,
                10_159,
                "Setting PriorityPolicy requires at least one PriorityGroup to be set"
            )
        }
        guard priority.groups.count <= groupsMax else {
            throw APIError(
                400,
                10_003,
                "consumer has too many priority groups, maximum allowed is \(groupsMax)"
            )
        }
        for group in priority.groups { try check(name: group) }
    }

    static func check(name: ByteString) throws(APIError) {
        guard !name.isEmpty else {
            throw APIError(400, 10_161, "Group name cannot be an empty string")
        }
        guard name.utf8.count <= nameLengthMax,
            name.utf8.allSatisfy({ TopicConfiguration.isPlainName([$0]) || "/=".utf8.contains($0) })
        else {
            throw APIError(
                400,
                10_162,
                "Valid priority group name must match A-Z, a-z, 0-9, -_/=)+ and may not exceed"
                    + " \(nameLengthMax) characters"
            )
        }
    }
}
