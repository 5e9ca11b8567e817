/// The document at `/connz`.
package struct ConnectionPage: Document {
    /// One client connection.
    package struct Entry: Document {
        package let cid, port, pendingBytes, subscriptions: UInt64
        package let inMsgs, outMsgs, inBytes, outBytes: UInt64
        package let kind, type, ip, start, lastActivity, uptime, idle: String
        /// Both are `nil` while the connection is open.
        package let stop, reason: String?
        package let rtt, name, lang, version, tlsVersion: String?
        package let authorizedUser, account, mqttClient: String?
        package let slow, subscriptionsTruncated: Bool?
        package let subscriptionsList: [String]?
        package let subscriptionsListDetail: [Subscription]?
    }

    /// One subscription of a connection.
    package struct Subscription: Document {
        package let subject: String
        package let account, qgroup, sid: String?
        package let msgs, max, cid: UInt64?
    }

    package let serverId, now: String
    package let numConnections, total, offset, limit: UInt64
    package let connections: [Entry]
}

/// The document at `/leafz`.
package struct LeafPage: Document {
    /// One connection to a leaf node or a hub.
    package struct Link: Document {
        package let id, port, subscriptions, inMsgs, outMsgs, inBytes, outBytes: UInt64
        package let name, account, ip, compression: String
        /// Whether the remote server is the hub.
        package let isSpoke: Bool
        package let isIsolated, isStandby, subscriptionsTruncated: Bool?
        package let rtt: String?
        package let subscriptionsList: [String]?
    }

    package let serverId, now: String
    package let leafnodes: UInt64
    package let leafs: [Link]
}
