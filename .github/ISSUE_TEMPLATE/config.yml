blank_issues_enabled: true
contact_links:
  - name: Report a vulnerability
    url: https://github.com/etcdkit/etcdkit/security/advisories/new
    about: Report security problems in private. SECURITY.md describes what happens next.
  - name: Documentation
    url: https://github.com/etcdkit/etcdkit#documentation
    about: Guides for backups, restores, health checks and recovery.
