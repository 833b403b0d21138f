version: "2"
linters:
  enable:
    - bodyclose
    - copyloopvar
    - errname
    - errorlint
    - gocritic
    - misspell
    - nolintlint
    - prealloc
    - revive
    - unconvert
    - unparam
    - usetesting
    - wastedassign
  settings:
    nolintlint:
      require-explanation: true
      require-specific: true
  exclusions:
    rules:
      # Errors from test cleanup have no caller to be reported to.
      - path: _test\.go
        linters: [errcheck]
        source: defer|Cleanup
      # The manual shows this code as it is, so it cannot carry directives for the linter.
      - path: advisorylock/
        linters: [errcheck]
        source: defer
formatters:
  enable:
    - gofmt
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
