# Linters that find bugs or keep the documentation honest; taste is left to gofmt
# and to review. The project's own rules are tests in internal/dev/lint.
version: "2"

run:
  allow-parallel-runners: true # `make lint` may run beside .ci/run
  build-tags: [twothirds_adversary] # it only adds files

linters:
  default: none
  enable:
    - asasalint       # a slice passed as one variadic any
    - asciicheck
    - bidichk
    - copyloopvar
    - dupword
    - durationcheck   # time.Duration times time.Duration
    - errcheck
    - errorlint       # wrapped errors are compared with errors.Is and errors.As
    - gocheckcompilerdirectives
    - govet
    - ineffassign
    - makezero        # append to a slice made with a length
    - misspell
    - nilerr
    - nolintlint      # each exception names its linter and its reason
    - predeclared
    - reassign
    - revive
    - staticcheck
    - testifylint
    - unconvert
    - unused
    - usestdlibvars
    - usetesting
    - wastedassign
  settings:
    dupword:
      keywords: [a, an, and, for, in, is, it, of, "on", or, that, the, to, with]
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (*strings.Builder).WriteString
        - (*bytes.Buffer).Write
        - (hash.Hash).Write
    govet:
      enable:
        - nilness
        - unusedwrite
    nolintlint:
      require-explanation: true
      require-specific: true
    predeclared:
      ignore: [min, max, new, cap, len, copy]
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck]
        - name: package-comments
        - name: receiver-naming
        - name: context-as-argument
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: unreachable-code
        - name: waitgroup-by-value
        - name: atomic
        - name: defer
          arguments: [[loop, recover]]
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -QF1001, -QF1008]
    testifylint:
      enable-all: true
      disable: [require-error, float-compare]
  exclusions:
    generated: strict
    presets: [std-error-handling]
    rules:
      # A test that ignores an error on purpose says nothing about production.
      - path: _test\.go
        linters: [errcheck]
        text: Close

formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/twothirds-bft/twothirds]
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
