import WiberAuth
import WiberBase
import WiberShardContext

extension NATSServerOptions {
    /// The configuration of a single node, without its addresses.
    ///
    /// - Throws: If the settings for TLS or for users are incomplete or contradict each other.
    package func configuration() throws(OptionError) -> ClusterConfiguration {
        var cluster = ClusterConfiguration.single()
        cluster.autoCreateTopics = false
        cluster.jetStream.isEnabled = hasJetStream
        cluster.jetStream.domain = domain
        if let uniqueTag, NodeTag.value(of: uniqueTag, in: tags) == nil {
            throw OptionError(
                "`unique_tag` must be the key of one of the `server_tags`, such as az for az:1."
            )
        }
        cluster.jetStream.defaultSpread = uniqueTag
        cluster.diskQuota = diskQuota
        cluster.limits = limits
        cluster.mappings = mappings
        cluster.lameDuck = lameDuck
        cluster.startupSettings = startupSettings
        cluster.http.treatsVarzAsProbe = true
        cluster.http.isMonitoringOnlyWithoutUsers = !opensHTTPAPI
        cluster.tls = try tls.settings()
        // A user that a certificate selects has no password, so every port needs the certificate.
        let mapsCertificates = tls.mapsUsers || webSocket.mapsUsers
        var authorization = authorization
        authorization.mappedPorts =
            (mqtt.mapsUsers ? [.mqtt] : []) + (leaves.mapsUsers ? [.leaf] : [])
        try authorization.readUserFiles()
        cluster.access = try authorization.policy(mapsCertificates: mapsCertificates)
        authorization.standardPolicy = cluster.access
        if !cluster.access.protectsData, cluster.tls.clients?.requiresCertificate == true,
            httpPort != nil
        {
            // Certificates are the only authentication, and the HTTP API must not bypass them.
            if !cluster.access.isEnabled {
                let user = User(name: "client", proof: .none)
                let accounts = cluster.access.accounts
                cluster.access = AccessPolicy(users: [user], anonymousUser: user.name.text)
                cluster.access.accounts = accounts
            }
            cluster.access.protectsData = true
        }
        try webSocket.apply(to: &cluster, authorization, mapsCertificates: mapsCertificates)
        cluster.warnings = screen.notes + adjustments
        try mqtt.apply(
            to: &cluster,
            authorization,
            mapsCertificates: mapsCertificates,
            isAlone: self.cluster.port == nil
        )
        try leaves.apply(to: &cluster, authorization, mapsCertificates: mapsCertificates)
        if cluster.access.usersOfAllPorts.contains(where: Self.hasPlainPassword) {
            cluster.warnings.append("A password is plain text. Use the hash from `wiber passwd`.")
        }
        if cluster.access.protectsData, httpPort != nil {
            cluster.warnings.append(
                "The monitoring port needs a login, except for /healthz. Give tools such as the"
                    + " Prometheus exporter a URL of the form http://USER:PASSWORD@HOST:PORT."
            )
        }
        try self.cluster.apply(to: &cluster, serverName: serverName)
        try readFiles(into: &cluster)
        return cluster
    }

    /// Adds the settings that are in YAML files, because nats-server has no syntax for them.
    private func readFiles(into cluster: inout ClusterConfiguration) throws(OptionError) {
        do {
            if let archiveFile {
                cluster.archive = try ClusterConfiguration.archive(in: archiveFile)
            }
            cluster.startupSettings["archive_file"] =
                String(describing: cluster.archive?.settings).hashValue
                ^ cluster.archive.map(\.location).hashValue
            if let remotesFile {
                cluster.remotes = try ClusterConfiguration.remotes(in: remotesFile)
            }
        } catch {
            throw OptionError("\(error)")
        }
    }

    private static func hasPlainPassword(_ user: User) -> Bool {
        if case .password(let secret) = user.proof { !secret.isHash } else { false }
    }
}
