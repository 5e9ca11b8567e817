import Synchronization
import WiberAuth
import WiberBase
import WiberNIO
import WiberNodeClient

/// Bounds the requests of one kind that can last long, for the node, each party and each user.
final class StreamLimit: Sendable {
    /// One request's place, which is free again when this object is released.
    final class Place: Sendable {
        private let limit: StreamLimit
        private let owner: Owner?

        fileprivate init(_ limit: StreamLimit, _ owner: Owner?) {
            self.limit = limit
            self.owner = owner
        }

        deinit {
            limit.owners.withLock { owners in
                if let index = owners.firstIndex(of: owner) { owners.remove(at: index) }
            }
        }
    }

    fileprivate struct Owner: Equatable {
        let party: Party
        /// `nil` for the users with a JWT, of which an account can issue any number.
        let name: ByteString?
    }

    private let noun: String
    private let perNode: Int
    private let perUser: Int
    private let owners = Mutex<[Owner?]>([])

    /// Creates the limits, of which only `perNode` applies without authentication.
    init(_ noun: String, perNode: Int, perUser: Int) {
        self.noun = noun
        self.perNode = perNode
        self.perUser = perUser
    }

    /// Takes a place, or throws a ``ClientError`` with the code `LIMIT`.
    func enter(_ user: User?) throws -> Place {
        let party = Party.current
        let owner = user.map {
            Owner(
                party: party,
                name: $0.token == nil || $0.token?.claims != nil ? $0.name : nil
            )
        }
        let isAdmitted = owners.withLock { owners in
            let own = owner == nil ? 0 : owners.count { $0 == owner }
            let ofParty = owners.count { $0?.party == party }
            guard own < perUser, party.mayTakePlace(own: ofParty, free: perNode - owners.count)
            else { return false }
            owners.append(owner)
            return true
        }
        guard isAdmitted else {
            throw ClientError.failed(
                .limit,
                "Too many \(noun) are in progress: a node allows \(perNode), and"
                    + " \(perUser) for each user. An account leaves a quarter to the others."
                    + " End one of them, or use the `wiber` command."
            )
        }
        return Place(self, owner)
    }
}
