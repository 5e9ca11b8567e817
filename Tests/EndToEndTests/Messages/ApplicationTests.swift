import Foundation
import Testing

extension EndToEnd {
    @Suite("The HTTP port for applications")
    struct AppPortTests {
        @Test(arguments: [
            "publish", "queue", "keys", "events", "wire", "idle", "access", "certificates",
            "schema",
        ])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.port", check)
        }

        @Test func `a tenant finds, retries and cancels only its own jobs`() throws {
            try runApplicationCheck("wibertests.apps.jobs", "routes")
        }
    }

    @Suite("The management API and its OpenAPI document")
    struct ManagementSchemaTests {
        @Test(arguments: ["replies", "lists", "codes", "schema"])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.management", check)
        }
    }

    @Suite("The application port with failures and with other features")
    struct AppClusterTests {
        @Test(arguments: [
            "failover", "minority", "neighbors", "imports", "leaf", "tiering", "readers", "unread",
        ])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.cluster", check)
        }
    }

    @Suite("The example application with a job queue")
    struct JobExampleTests {
        @Test func `the mail service keeps its jobs and its pauses in a failover`() throws {
            try runApplicationCheck("wibertests.apps.jobs", "example")
        }
    }

    @Suite("The example application with workflows")
    struct ShopExampleTests {
        @Test func `every order finishes although the relay, a worker and the leader die`() throws {
            try runApplicationCheck("wibertests.apps.shop", "failures")
        }

        @Test func `the guide to workflows works as printed`() throws {
            try runApplicationCheck("wibertests.apps.shop", "guide")
        }
    }

    @Suite("A worker for programs and web applications")
    struct WorkCommandTests {
        @Test(arguments: ["programs", "stops", "web", "access", "handler"])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.work", check)
        }

        @Test func `the three mail applications lose no attempt to a failover or a restart`() throws
        {
            // The build puts the Swift example beside the tests.
            let folder = URL(filePath: CommandLine.arguments[0]).deletingLastPathComponent()
            let mailer = folder.appending(path: "mailer").path
            try runApplicationCheck("wibertests.apps.work", "failover", mailer)
        }
    }

    @Suite("The HTTP ports behind nginx and HAProxy")
    struct ReverseProxyTests {
        @Test(arguments: ["nginx", "haproxy", "page", "addresses"])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.proxies", check)
        }
    }

    @Suite("Logins with an identity provider, and links to the console")
    struct IdentityTests {
        @Test(arguments: [
            "protocols", "rules", "mistakes", "rotation", "kubernetes", "console", "redirects",
            "clients", "key_types", "link",
        ])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.identity", check)
        }
    }

    @Suite("Topics, buckets and consumers that a file declares")
    struct DeclarationTests {
        @Test(arguments: [
            "export", "changes", "interest", "accounts", "features", "terraform", "guide",
            "consumer_limits", "schedule_limits", "confirmations",
        ])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.declarations", check)
        }
    }

    @Suite("The operations of the SQS API")
    struct SQSConformanceTests {
        @Test(arguments: ["json", "query"])
        func `boto3 finds the documented behavior`(encoding: String) throws {
            try runApplicationCheck("wibertests.sqs.conformance", encoding)
        }
    }

    @Suite("Job frameworks on the SQS API")
    struct SQSFrameworkTests {
        @Test(arguments: ["celery", "dramatiq"])
        func `each task runs once although the leader is killed`(framework: String) throws {
            try runApplicationCheck("wibertests.sqs.frameworks", framework)
        }

        @Test func `each group of a FIFO queue keeps its order although the leader is killed`()
            throws
        {
            try runApplicationCheck("wibertests.sqs.frameworks", "celery_fifo")
        }

        @Test(arguments: ["backlog", "failure", "countdown", "display"])
        func `a check of the example applications passes`(check: String) throws {
            try runApplicationCheck("wibertests.sqs.examples", check)
        }

        @Test func `the integration tests of kombu pass`() throws {
            try runApplicationCheck("wibertests.sqs.kombu_suite", "all")
        }

        @Test func `the guide to Celery works as printed`() throws {
            try runApplicationCheck("wibertests.sqs.guide", "celery")
        }
    }

    @Suite("Dead-letter queues in the commands and the doctor")
    struct DeadQueueCommandTests {
        @Test(arguments: ["commands", "apply", "backup", "revoked", "restored", "guide"])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.dead_queues", check)
        }
    }

    @Suite("The guides to the application port")
    struct AppGuideTests {
        @Test(arguments: ["queue", "browser"])
        func `a check of the script passes`(check: String) throws {
            try runApplicationCheck("wibertests.apps.guides", check)
        }
    }
}

private func runApplicationCheck(_ script: String, _ arguments: String...) throws {
    let command = try Command.run(
        Python.script(script) + arguments,
        environment: ["WIBER_BINARY": try Settings.binary()],
        within: .seconds(240)
    )
    #expect(command.isSuccess, "\(command.output)\(command.errors)")
}
