package import WiberBase
package import WiberMeta
package import WiberShard
package import WiberWire

/// Whether another node seems to work, from what was heard of it.
public enum PeerHealth: String, Sendable {
    /// Heard from within the last 400 ms.
    case alive
    /// Silent for longer, or its connection is gone.
    case suspect
    /// Silent for 5 s.
    case dead
}

/// What a node knows about another one.
package final class Peer {
    /// Where the lane towards it stands; it carries our frames only, theirs come on their lane.
    package enum PeerLink: Equatable {
        /// Nothing until the time to dial comes.
        case idle
        /// Waiting for the connection.
        case dialing(ConnectionID)
        /// Connected, waiting for the answer to HELLO.
        case handshake(ConnectionID, since: Instant)
        /// Accepted: frames may go.
        case open(ConnectionID)
    }

    package let id: NodeID
    package private(set) var address: NodeAddress
    /// Whether it belongs to the cluster.
    package var isPresent = true
    /// Whether its number is not known: it is only asked which nodes there are.
    package var isGuess = false
    /// Where else it may be: where the configuration has it.
    package var otherAddress: NodeAddress?
    /// Where it says that others dial it.
    package var announced: NodeRecord?
    package internal(set) var link = PeerLink.idle
    /// The lane on which it sends to us.
    package var incoming: ConnectionID?
    /// What ``incoming`` was when our lane ended.
    package internal(set) var incomingKept: ConnectionID?
    var nextDial = Instant.zero
    var failedDials: UInt64 = 0
    /// Whether the lane was open and ended without goodbye, and no dial has failed since.
    var isRefusalNews = false
    package var saidGoodbye = false
    /// Since when its disk is full or does not answer, as it says.
    var stalledSince: Instant?
    /// Whether that is for so long that no topic is to wait for it.
    var isStuck = false
    /// What goes out at the end of the turn.
    package internal(set) var out: [UInt8] = []
    var frameSequence: UInt32 = 0
    package var isWritable = true

    /// The version of the frames to it, and those that it speaks.
    package var wireVersion: UInt8
    package var wire: WireVersions?
    /// The feature levels at which it can work, and what it runs, as it says.
    package var levels: LevelRange?
    package var software = ""
    package var incarnation: UInt64 = 0
    package var storeID = UniqueID.zero
    /// What it said last of the cluster's formation.
    package var formation = Heartbeat.Formation.none
    package internal(set) var lastHeard: Instant?
    package internal(set) var lastHeartbeat: (sentAt: UInt64, heardAt: Instant)?
    package internal(set) var roundTrip: Instant.Span?
    /// The least on this lane, which tells how far away the node is, however busy it may be.
    package internal(set) var shortestTrip: Instant.Span?
    package internal(set) var health = PeerHealth.suspect
    package internal(set) var healthSince: Timestamp
    package var refusedAsForeign = false

    init(id: NodeID, address: NodeAddress, since: Timestamp, wireVersion: UInt8) {
        self.id = id
        self.address = address
        healthSince = since
        self.wireVersion = wireVersion
    }

    /// Takes over where the node is; `nil`: there is no such node.
    ///
    /// The meta log does not record advertised addresses, so the node keeps the known ones.
    package func take(_ address: NodeAddress?, configured: NodeAddress? = nil) {
        isPresent = address != nil
        guard var address else { return }
        let known = address.name == self.address.name ? self.address : configured
        if let known { address.advertised = known.advertised }
        self.address = address
    }

    /// Takes the addresses from the node's handshake, which override the local configuration.
    package func advertise(_ addresses: AdvertisedAddresses) { address.advertised = addresses }

    /// Where it is dialled next: where the configuration has it every other time.
    var dialedAddress: NodeAddress {
        failedDials.isMultiple(of: 2) ? address : otherAddress ?? address
    }

    /// The open lane's connection.
    package var openLink: ConnectionID? {
        if case .open(let connection) = link { return connection }
        return nil
    }

    /// The lane's connection, in whatever state.
    package var linkConnection: ConnectionID? {
        switch link {
        case .idle: nil
        case .dialing(let connection), .open(let connection): connection
        case .handshake(let connection, _): connection
        }
    }
}
