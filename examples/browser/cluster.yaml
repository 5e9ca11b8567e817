# The cluster of docs/how-to/connect-from-a-browser.md, whose users come from provider.py.
nodes:
  - { id: n1, host: 127.0.0.1, port: 9101, app_port: 14101 }
  - { id: n2, host: 127.0.0.1, port: 9102, app_port: 14102 }
  - { id: n3, host: 127.0.0.1, port: 9103, app_port: 14103 }
topics:
  - name: orders
app:
  allowed_origins: ["http://127.0.0.1:8000"]
authorization:
  oidc:
    - issuer: http://127.0.0.1:9400/api/oidc
      audience: wiber
      name_claim: preferred_username
      console: { client_id: wiber-console, label: the example provider }
      rules:
        # The staff may do everything, also in the console.
        - claims: { groups: staff }
          role: admin
        # A guest may read only its own orders.
        - claims: { groups: guests }
          permissions:
            publish: { deny: ">" }
            subscribe: "orders.{{name()}}"
