# Generated from crates/api by `cargo xtask generate`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: soakruns.soak.dev
spec:
  group: soak.dev
  names:
    categories:
    - soak
    kind: SoakRun
    plural: soakruns
    shortNames:
    - sr
    singular: soakrun
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - description: Number of completed cycles, and number of cycles to run
      jsonPath: .status.progress
      name: Cycles
      type: string
    - jsonPath: .status.cycles['passed','succeeded']
      name: Succeeded
      type: integer
    - jsonPath: .status.cycles.failed
      name: Failed
      type: integer
    - description: Current cycle, phase and step
      jsonPath: .status['position','currentStep']
      name: Current Step
      type: string
    - jsonPath: .status.reason
      name: Reason
      type: string
    - jsonPath: .status.successRate
      name: Success Rate
      priority: 1
      type: string
    - jsonPath: .status.alerts['shown','summary']
      name: Alerts
      priority: 1
      type: string
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: SoakRun executes a setup, repeated cycles of steps and a cleanup, and ends with a verdict.
        properties:
          spec:
            description: Specification of a run.
            properties:
              abort:
                description: Whether to abort the run. Running steps are stopped, the cleanup runs, and the run ends as `Aborted`.
                type: boolean
              activeDeadline:
                description: Maximum duration of the run without its cleanup. In a longer run, the current cycle is stopped, and the run fails. Unlimited by default.
                maxLength: 32
                nullable: true
                type: string
              cleanup:
                description: Steps to run at the end of the run, even if it failed, was aborted or is being deleted. A failed step doesn't prevent the next ones. For the fields of a step, see `kubectl explain soakrun.spec.phases.steps`.
                items:
                  properties:
                    apply:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        deleteAfter:
                          default: Run
                          enum:
                          - Phase
                          - Cycle
                          - Run
                          - Never
                          type: string
                        force:
                          type: boolean
                        manifest:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - manifest
                      type: object
                    assert:
                      nullable: true
                      properties:
                        conditions:
                          items:
                            properties:
                              expression:
                                maxLength: 4096
                                minLength: 1
                                type: string
                              message:
                                maxLength: 1024
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - expression
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                      required:
                      - conditions
                      type: object
                    background:
                      type: boolean
                    continueOnFailure:
                      type: boolean
                    delete:
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        ignoreNotFound:
                          default: true
                          type: boolean
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        wait:
                          default: true
                          type: boolean
                      type: object
                    failFast:
                      nullable: true
                      type: boolean
                    forEach:
                      nullable: true
                      properties:
                        items:
                          items:
                            maxLength: 1024
                            type: string
                          maxItems: 64
                          type: array
                        parameter:
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                        step:
                          maxLength: 40
                          minLength: 1
                          nullable: true
                          type: string
                      type: object
                    http:
                      nullable: true
                      properties:
                        auth:
                          nullable: true
                          properties:
                            basic:
                              nullable: true
                              properties:
                                secretName:
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            bearerToken:
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          type: object
                        body:
                          maxLength: 65536
                          nullable: true
                          type: string
                        caBundle:
                          maxLength: 65536
                          nullable: true
                          type: string
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        expect:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        headers:
                          items:
                            properties:
                              name:
                                maxLength: 256
                                minLength: 1
                                type: string
                              value:
                                maxLength: 4096
                                nullable: true
                                type: string
                              valueFrom:
                                nullable: true
                                properties:
                                  configMapKeyRef:
                                    nullable: true
                                    properties:
                                      key:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                  secretKeyRef:
                                    nullable: true
                                    properties:
                                      key:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                          maxItems: 32
                          type: array
                          x-kubernetes-list-map-keys:
                          - name
                          x-kubernetes-list-type: map
                        method:
                          nullable: true
                          pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE)$
                          type: string
                        service:
                          nullable: true
                          properties:
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                            path:
                              maxLength: 2048
                              nullable: true
                              type: string
                            port:
                              maxLength: 1024
                              minimum: 0.0
                              x-kubernetes-int-or-string: true
                            scheme:
                              enum:
                              - HTTP
                              - HTTPS
                              type: string
                          required:
                          - name
                          - port
                          type: object
                        successCondition:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        tls:
                          nullable: true
                          properties:
                            caBundle:
                              maxLength: 65536
                              nullable: true
                              type: string
                            caBundleFrom:
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            clientCertificate:
                              nullable: true
                              properties:
                                secretName:
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            insecureSkipVerify:
                              type: boolean
                            serverName:
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        url:
                          maxLength: 2048
                          minLength: 1
                          nullable: true
                          type: string
                      type: object
                    inject:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        template:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - template
                      type: object
                    job:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        metadata:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        spec:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - spec
                      type: object
                    jobTemplate:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    list:
                      nullable: true
                      properties:
                        apiVersion:
                          maxLength: 317
                          minLength: 1
                          type: string
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        kind:
                          maxLength: 63
                          minLength: 1
                          type: string
                        limit:
                          default: 16
                          maximum: 64.0
                          minimum: 1.0
                          type: integer
                        namespace:
                          maxLength: 1024
                          nullable: true
                          type: string
                        selector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              maxProperties: 32
                              type: object
                          type: object
                      required:
                      - apiVersion
                      - kind
                      type: object
                    load:
                      nullable: true
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    name:
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    outputs:
                      items:
                        properties:
                          name:
                            maxLength: 63
                            minLength: 1
                            pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                            type: string
                          value:
                            maxLength: 4096
                            minLength: 1
                            type: string
                        required:
                        - name
                        - value
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    parallel:
                      items:
                        properties:
                          apply:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              deleteAfter:
                                default: Run
                                enum:
                                - Phase
                                - Cycle
                                - Run
                                - Never
                                type: string
                              force:
                                type: boolean
                              manifest:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - manifest
                            type: object
                          assert:
                            nullable: true
                            properties:
                              conditions:
                                items:
                                  properties:
                                    expression:
                                      maxLength: 4096
                                      minLength: 1
                                      type: string
                                    message:
                                      maxLength: 1024
                                      minLength: 1
                                      nullable: true
                                      type: string
                                  required:
                                  - expression
                                  type: object
                                maxItems: 16
                                minItems: 1
                                type: array
                            required:
                            - conditions
                            type: object
                          continueOnFailure:
                            type: boolean
                          delete:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              ignoreNotFound:
                                default: true
                                type: boolean
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              wait:
                                default: true
                                type: boolean
                            type: object
                          http:
                            nullable: true
                            properties:
                              auth:
                                nullable: true
                                properties:
                                  basic:
                                    nullable: true
                                    properties:
                                      secretName:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - secretName
                                    type: object
                                  bearerToken:
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                type: object
                              body:
                                maxLength: 65536
                                nullable: true
                                type: string
                              caBundle:
                                maxLength: 65536
                                nullable: true
                                type: string
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              expect:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              headers:
                                items:
                                  properties:
                                    name:
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    value:
                                      maxLength: 4096
                                      nullable: true
                                      type: string
                                    valueFrom:
                                      nullable: true
                                      properties:
                                        configMapKeyRef:
                                          nullable: true
                                          properties:
                                            key:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                        secretKeyRef:
                                          nullable: true
                                          properties:
                                            key:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                      type: object
                                  required:
                                  - name
                                  type: object
                                maxItems: 32
                                type: array
                                x-kubernetes-list-map-keys:
                                - name
                                x-kubernetes-list-type: map
                              method:
                                nullable: true
                                pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE)$
                                type: string
                              service:
                                nullable: true
                                properties:
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                  path:
                                    maxLength: 2048
                                    nullable: true
                                    type: string
                                  port:
                                    maxLength: 1024
                                    minimum: 0.0
                                    x-kubernetes-int-or-string: true
                                  scheme:
                                    enum:
                                    - HTTP
                                    - HTTPS
                                    type: string
                                required:
                                - name
                                - port
                                type: object
                              successCondition:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              tls:
                                nullable: true
                                properties:
                                  caBundle:
                                    maxLength: 65536
                                    nullable: true
                                    type: string
                                  caBundleFrom:
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                  clientCertificate:
                                    nullable: true
                                    properties:
                                      secretName:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - secretName
                                    type: object
                                  insecureSkipVerify:
                                    type: boolean
                                  serverName:
                                    maxLength: 253
                                    minLength: 1
                                    nullable: true
                                    type: string
                                type: object
                              url:
                                maxLength: 2048
                                minLength: 1
                                nullable: true
                                type: string
                            type: object
                          inject:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              template:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - template
                            type: object
                          job:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              metadata:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              spec:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - spec
                            type: object
                          jobTemplate:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          list:
                            nullable: true
                            properties:
                              apiVersion:
                                maxLength: 317
                                minLength: 1
                                type: string
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              kind:
                                maxLength: 63
                                minLength: 1
                                type: string
                              limit:
                                default: 16
                                maximum: 64.0
                                minimum: 1.0
                                type: integer
                              namespace:
                                maxLength: 1024
                                nullable: true
                                type: string
                              selector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          maxLength: 1024
                                          type: string
                                        operator:
                                          enum:
                                          - In
                                          - NotIn
                                          - Exists
                                          - DoesNotExist
                                          type: string
                                        values:
                                          items:
                                            maxLength: 1024
                                            type: string
                                          maxItems: 32
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 32
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      maxLength: 1024
                                      type: string
                                    maxProperties: 32
                                    type: object
                                type: object
                            required:
                            - apiVersion
                            - kind
                            type: object
                          load:
                            nullable: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          name:
                            maxLength: 40
                            minLength: 1
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          outputs:
                            items:
                              properties:
                                name:
                                  maxLength: 63
                                  minLength: 1
                                  pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                  type: string
                                value:
                                  maxLength: 4096
                                  minLength: 1
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            maxItems: 16
                            type: array
                            x-kubernetes-list-map-keys:
                            - name
                            x-kubernetes-list-type: map
                          patch:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              patch:
                                x-kubernetes-preserve-unknown-fields: true
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              subresource:
                                maxLength: 63
                                nullable: true
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              type:
                                default: Merge
                                enum:
                                - Merge
                                - JSON
                                - Strategic
                                - Json
                                type: string
                            required:
                            - patch
                            type: object
                          pendingTimeout:
                            maxLength: 32
                            nullable: true
                            type: string
                          pod:
                            nullable: true
                            properties:
                              acceptedExitCodes:
                                items:
                                  format: int32
                                  maximum: 127.0
                                  minimum: 1.0
                                  type: integer
                                maxItems: 16
                                type: array
                              args:
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 256
                                type: array
                              artifacts:
                                nullable: true
                                properties:
                                  directory:
                                    maxLength: 512
                                    nullable: true
                                    type: string
                                  maxBytes:
                                    maximum: 33554432.0
                                    minimum: 1.0
                                    nullable: true
                                    type: integer
                                  paths:
                                    items:
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    maxItems: 16
                                    type: array
                                type: object
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              command:
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 64
                                type: array
                              env:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 128
                                type: array
                              files:
                                additionalProperties:
                                  type: string
                                maxProperties: 16
                                type: object
                              image:
                                maxLength: 1024
                                nullable: true
                                type: string
                              outputsFile:
                                maxLength: 512
                                nullable: true
                                type: string
                              resources:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              resultsFile:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              template:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                          resource:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              deleteAfter:
                                default: Run
                                enum:
                                - Phase
                                - Cycle
                                - Run
                                - Never
                                type: string
                              failureCondition:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              manifest:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              successCondition:
                                maxLength: 4096
                                minLength: 1
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - manifest
                            - successCondition
                            type: object
                          retry:
                            nullable: true
                            properties:
                              backoff:
                                maxLength: 32
                                nullable: true
                                type: string
                              limit:
                                maximum: 100.0
                                minimum: 1.0
                                type: integer
                              when:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - limit
                            type: object
                          scale:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              replicas:
                                maxLength: 1024
                                minimum: 0.0
                                x-kubernetes-int-or-string: true
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              wait:
                                default: true
                                type: boolean
                            required:
                            - replicas
                            type: object
                          sleep:
                            nullable: true
                            properties:
                              duration:
                                maxLength: 32
                                type: string
                              pauseLoads:
                                type: boolean
                              until:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - duration
                            type: object
                          timeout:
                            maxLength: 32
                            nullable: true
                            type: string
                          wait:
                            allOf:
                            - anyOf:
                              - required:
                                - successCondition
                              - required:
                                - until
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              failWhen:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              failureCondition:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              successCondition:
                                maxLength: 4096
                                minLength: 1
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              until:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                          when:
                            maxLength: 4096
                            minLength: 1
                            nullable: true
                            type: string
                        required:
                        - name
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    patch:
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        patch:
                          x-kubernetes-preserve-unknown-fields: true
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        subresource:
                          maxLength: 63
                          nullable: true
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        type:
                          default: Merge
                          enum:
                          - Merge
                          - JSON
                          - Strategic
                          - Json
                          type: string
                      required:
                      - patch
                      type: object
                    pendingTimeout:
                      maxLength: 32
                      nullable: true
                      type: string
                    pod:
                      nullable: true
                      properties:
                        acceptedExitCodes:
                          items:
                            format: int32
                            maximum: 127.0
                            minimum: 1.0
                            type: integer
                          maxItems: 16
                          type: array
                        args:
                          items:
                            maxLength: 32768
                            type: string
                          maxItems: 256
                          type: array
                        artifacts:
                          nullable: true
                          properties:
                            directory:
                              maxLength: 512
                              nullable: true
                              type: string
                            maxBytes:
                              maximum: 33554432.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            paths:
                              items:
                                maxLength: 256
                                minLength: 1
                                type: string
                              maxItems: 16
                              type: array
                          type: object
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        command:
                          items:
                            maxLength: 32768
                            type: string
                          maxItems: 64
                          type: array
                        env:
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 128
                          type: array
                        files:
                          additionalProperties:
                            type: string
                          maxProperties: 16
                          type: object
                        image:
                          maxLength: 1024
                          nullable: true
                          type: string
                        outputsFile:
                          maxLength: 512
                          nullable: true
                          type: string
                        resources:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        resultsFile:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        template:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                    readyCondition:
                      maxLength: 4096
                      minLength: 1
                      nullable: true
                      type: string
                    resource:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        deleteAfter:
                          default: Run
                          enum:
                          - Phase
                          - Cycle
                          - Run
                          - Never
                          type: string
                        failureCondition:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        manifest:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        successCondition:
                          maxLength: 4096
                          minLength: 1
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - manifest
                      - successCondition
                      type: object
                    retry:
                      nullable: true
                      properties:
                        backoff:
                          maxLength: 32
                          nullable: true
                          type: string
                        limit:
                          maximum: 100.0
                          minimum: 1.0
                          type: integer
                        when:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - limit
                      type: object
                    scale:
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        replicas:
                          maxLength: 1024
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        wait:
                          default: true
                          type: boolean
                      required:
                      - replicas
                      type: object
                    sleep:
                      nullable: true
                      properties:
                        duration:
                          maxLength: 32
                          type: string
                        pauseLoads:
                          type: boolean
                        until:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - duration
                      type: object
                    timeout:
                      maxLength: 32
                      nullable: true
                      type: string
                    wait:
                      allOf:
                      - anyOf:
                        - required:
                          - successCondition
                        - required:
                          - until
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        failWhen:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        failureCondition:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        successCondition:
                          maxLength: 4096
                          minLength: 1
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        until:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                    when:
                      maxLength: 4096
                      minLength: 1
                      nullable: true
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              cleanupTimeout:
                description: Maximum duration of the cleanup, and of the `finally` phases of a cycle. It doesn't count towards other limits. Defaults to 10m.
                maxLength: 32
                nullable: true
                type: string
              clusters:
                description: Clusters on which steps can act. If unset, steps act only on the operator's cluster.
                items:
                  description: Cluster on which steps can act.
                  properties:
                    kubeconfigSecretRef:
                      description: Secret with the kubeconfig of the cluster. The run's service account needs permission to `get`, `list` and `watch` it. If unset, the name refers to the operator's cluster.
                      nullable: true
                      properties:
                        key:
                          default: kubeconfig
                          description: Key in the data of the Secret. Defaults to `kubeconfig`.
                          maxLength: 253
                          minLength: 1
                          type: string
                        name:
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    name:
                      description: Name of the cluster. Roles, steps, injections and monitors refer to it.
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              cooldown:
                description: Delay between two cycles. Defaults to 0s.
                maxLength: 32
                nullable: true
                type: string
              criteria:
                description: Criteria that determine whether the run succeeds.
                properties:
                  baseline:
                    description: Earlier runs for checks with the statistic `Change`.
                    nullable: true
                    properties:
                      ignore:
                        description: 'Differences that don''t prevent a comparison: `Parameters`, `Spec`, `Versions` or `Cluster`.'
                        items:
                          description: Difference between two runs that prevents their comparison.
                          enum:
                          - Parameters
                          - Spec
                          - Versions
                          - Cluster
                          type: string
                        maxItems: 4
                        type: array
                      lastRuns:
                        description: Number of earlier runs to compare with, from 1 to 20. The operator uses the latest runs of the same schedule that succeeded, or that were inconclusive although their changes were within the thresholds.
                        maximum: 20.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      path:
                        description: Directory of a run attempt in the object store, below the directory of the namespace, such as `release-1/UID/a1`.
                        maxLength: 320
                        minLength: 1
                        nullable: true
                        type: string
                      run:
                        description: Name of a finished run in the same namespace.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                  checks:
                    description: Thresholds for metrics. If a check fails, the run fails. If a check has too few samples, the run is inconclusive.
                    items:
                      description: Thresholds for a statistic of a metric.
                      properties:
                        accept:
                          description: Known regression, for which other thresholds apply until a date.
                          nullable: true
                          properties:
                            max:
                              description: Largest allowed value until that day.
                              x-kubernetes-preserve-unknown-fields: true
                            min:
                              description: Smallest allowed value until that day. At least one of `min` and `max` is required.
                              x-kubernetes-preserve-unknown-fields: true
                            reason:
                              description: Reason why the regression is accepted, such as a link to an issue.
                              maxLength: 200
                              minLength: 1
                              type: string
                            until:
                              description: Last day (UTC) on which a run can start with these thresholds, such as `"2027-01-31"`.
                              maxLength: 10
                              type: string
                          required:
                          - reason
                          - until
                          type: object
                        comparedWith:
                          description: Phases with which the phase in `during` is compared. `min` and `max` are then the allowed change, and `max` defaults to `20%`.
                          nullable: true
                          properties:
                            minDifference:
                              description: Largest difference that fails nothing, such as `50ms`. Defaults to 5ms for latencies, to 16Mi for sizes, and otherwise to 0.
                              x-kubernetes-preserve-unknown-fields: true
                            phases:
                              description: Names of 1 to 3 phases. With two, their difference shows the noise.
                              items:
                                maxLength: 100
                                minLength: 1
                                type: string
                              maxItems: 3
                              minItems: 1
                              type: array
                          required:
                          - phases
                          type: object
                        during:
                          description: Time whose samples count. Only for loads and monitors. Defaults to all time.
                          nullable: true
                          properties:
                            faults:
                              description: Faults that are active.
                              enum:
                              - Any
                              - None
                              nullable: true
                              type: string
                            injection:
                              description: Name of an entry in `injections`, or of an `inject` step.
                              maxLength: 100
                              minLength: 1
                              nullable: true
                              type: string
                            phase:
                              description: Name of a phase.
                              maxLength: 100
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        max:
                          description: Largest allowed value, in the same format as `min`.
                          x-kubernetes-preserve-unknown-fields: true
                        metric:
                          description: 'Name of the metric. Durations: `cycle`, `phases.NAME`, or `phases.*` for each phase. Outputs: `steps.NAME.outputs.OUTPUT`, or `steps.NAME/*.outputs.OUTPUT` for those of all steps of a parallel group or of `forEach` together. Samples of a monitor: `monitors.NAME`, and for `podUsage` and `podLeaks` also `monitors.NAME.RESOURCE`. CPU time of all pods of a `podLeaks` monitor for each request: `monitors.NAME.cpuPerRequest`. Outcomes of cycles: `cycles`. Outcomes of requests: `loads.NAME` or `loads.NAME.requests.REQUEST`, and with `.latency` their latencies. With `.rate` or `.failureRate`, one value per cycle.'
                          maxLength: 200
                          minLength: 1
                          type: string
                        min:
                          description: Smallest allowed value, such as `100`, `2s`, `10Mi` or `5%`. Without `comparedWith`, at least one of `min` and `max` is required.
                          x-kubernetes-preserve-unknown-fields: true
                        minSamples:
                          description: Number of samples below which the check is inconclusive. The default depends on the statistic, such as 100 for `P99`.
                          maximum: 1000000000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        name:
                          description: Name of the check.
                          maxLength: 40
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        of:
                          description: Statistic that is a percentile.
                          enum:
                          - P50
                          - P90
                          - P95
                          - P99
                          nullable: true
                          type: string
                        outside:
                          description: Time whose samples don't count. Only for loads and monitors.
                          nullable: true
                          properties:
                            injection:
                              description: Name of an entry in `injections`, or of an `inject` step.
                              maxLength: 100
                              minLength: 1
                              nullable: true
                              type: string
                            phase:
                              description: Name of a phase.
                              maxLength: 100
                              minLength: 1
                              nullable: true
                              type: string
                            phases:
                              description: Names of more phases.
                              items:
                                maxLength: 100
                                minLength: 1
                                type: string
                              maxItems: 16
                              type: array
                          type: object
                        per:
                          description: Name of the metric by which `metric` is divided. Required for the statistic `Ratio`.
                          maxLength: 200
                          minLength: 1
                          nullable: true
                          type: string
                        statistic:
                          description: 'Statistic that is compared with the thresholds: `Min`, `Max`, `Mean`, `Sum`, `P50`, `P90`, `P95`, `P99`, `Ratio`, `FailureRate`, `TransientFailureRate`, `GrowthPerHour`, or `Change` since the baseline.'
                          enum:
                          - Min
                          - Max
                          - Mean
                          - Sum
                          - P50
                          - P90
                          - P95
                          - P99
                          - Ratio
                          - FailureRate
                          - TransientFailureRate
                          - GrowthPerHour
                          - Change
                          type: string
                        unit:
                          description: Unit of the samples of a metric.
                          enum:
                          - Nanoseconds
                          - Microseconds
                          - Milliseconds
                          - Seconds
                          - Minutes
                          - Hours
                          - Bytes
                          - Kilobytes
                          - Megabytes
                          - Gigabytes
                          - Kibibytes
                          - Mebibytes
                          - Gibibytes
                          - Percent
                          - Fraction
                          - Number
                          nullable: true
                          type: string
                        window:
                          description: Length of the periods that must each meet the thresholds, such as `5m`. Only for loads and monitors. Defaults to the whole run.
                          maxLength: 32
                          nullable: true
                          type: string
                      required:
                      - metric
                      - name
                      - statistic
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  confidence:
                    description: Confidence with which the verdict must hold, such as `95%` or `"0.95"`. With too few cycles, the run is inconclusive. If unset, the measured values are compared with `minSuccessRate` and the thresholds of the checks.
                    maxLength: 12
                    nullable: true
                    pattern: ^(0\.[0-9]*[1-9][0-9]*|[1-9][0-9]?(\.[0-9]+)? ?%)$
                    type: string
                  coverage:
                    description: Situations that the run must have tested. If one occurred too rarely, the run is inconclusive.
                    items:
                      description: Situation that a run must have tested.
                      properties:
                        expression:
                          description: CEL condition that is evaluated at the end of each cycle, such as `steps.load.outputs.retries > 0`.
                          maxLength: 4096
                          minLength: 1
                          type: string
                        minCycles:
                          description: Minimum number of cycles in which the condition must be true. Defaults to 1.
                          maximum: 1000000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        name:
                          description: Name of the situation. It must differ from the names of the checks.
                          maxLength: 40
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - expression
                      - name
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  earlyStop:
                    description: 'Policy for ending the run early. `Never` (default): all cycles run. `WhenSettled`: the run ends when the remaining cycles can''t change the verdict. `Sequential`: the success rate is tested after each cycle, and the run ends as soon as it meets or misses the criteria. A run with `checks` can fail early, but never succeeds early.'
                    enum:
                    - Never
                    - WhenSettled
                    - Sequential
                    type: string
                  failOnWarnings:
                    description: Whether warnings are errors, which fail the run.
                    type: boolean
                  ignore:
                    description: IDs of the warnings and of the findings about readiness probes that are accepted. The part before the slash stands for all of a kind.
                    items:
                      maxLength: 160
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                  minSuccessRate:
                    description: Minimum share of successful cycles, such as `95%` or `"0.95"`. Inconclusive cycles are ignored, unless they are the majority. If unset, all cycles must succeed.
                    maxLength: 12
                    nullable: true
                    pattern: ^(0(\.[0-9]+)?|1(\.0+)?|([0-9]{1,2}(\.[0-9]+)?|100) ?%)$
                    type: string
                  notTested:
                    description: Parts of a soak that this spec leaves out, each with its reason. The verdict names them, so that a success doesn't promise too much.
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 8
                    type: array
                  release:
                    description: Phases with a release and with the version before it. Each request of `spec.loads` must keep its status, its latency and the shape of its JSON.
                    nullable: true
                    properties:
                      accept:
                        description: 'Intended changes: a request such as `GET /cart` or its name, a field such as `price`, or both, as in `GET /items: [].price`.'
                        items:
                          maxLength: 512
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                      comparedWith:
                        description: Names of 1 to 3 phases in which the old version serves. The first one must precede the release, and its errors count for no check.
                        items:
                          maxLength: 100
                          minLength: 1
                          type: string
                        maxItems: 3
                        minItems: 1
                        type: array
                      container:
                        description: Name of the container with that image. Defaults to the one that `kubectl exec` would choose, but no proxy of a service mesh.
                        maxLength: 1024
                        nullable: true
                        type: string
                      monitor:
                        description: Name of a `podHealth` monitor whose pods prove which image each phase has measured.
                        maxLength: 100
                        minLength: 1
                        nullable: true
                        type: string
                      phase:
                        description: Name of the phase in which the release serves.
                        maxLength: 100
                        minLength: 1
                        type: string
                    required:
                    - comparedWith
                    - phase
                    type: object
                type: object
              cycleTimeout:
                description: Maximum duration of a cycle. A longer cycle fails. Defaults to 24h, plus the durations and timeouts that its phases and steps state.
                maxLength: 32
                nullable: true
                type: string
              cycles:
                description: Number of cycles to run, up to 1,000,000. `cycles` or `duration` is required. If both are set, the run ends when the first limit is reached.
                maximum: 1000000.0
                minimum: 1.0
                nullable: true
                type: integer
              dryRun:
                description: Whether to only validate the run. The API server checks all objects in a dry run, and no steps start.
                type: boolean
              duration:
                description: Time after the start of the run from which no new cycle starts. A running cycle can finish.
                maxLength: 32
                nullable: true
                type: string
              evidence:
                description: Pods of the system under test whose logs, events and states are recorded after a failure.
                nullable: true
                properties:
                  pods:
                    description: Pods whose logs, events and states are kept. The pods of `podLogs` monitors are always included.
                    items:
                      description: Selection of pods.
                      properties:
                        cluster:
                          description: Role or cluster of the pods. Defaults to the operator's cluster.
                          maxLength: 40
                          nullable: true
                          type: string
                        namespace:
                          description: Namespace of the pods. Defaults to the namespace of the run.
                          maxLength: 1024
                          nullable: true
                          type: string
                        owner:
                          description: Workload that the pods must also belong to. Defaults to any.
                          nullable: true
                          properties:
                            kind:
                              description: Kind of the workload, such as `Deployment` or `StatefulSet`.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: Name of the workload.
                              maxLength: 1024
                              minLength: 1
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                        selector:
                          description: Label selector for the pods. Defaults to all pods.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                      type: object
                    maxItems: 4
                    type: array
                  redact:
                    description: Secrets whose values are redacted. The operator also redacts the Secrets that the pods use if it can read them, but checks the permission only for those in this list.
                    items:
                      description: Secret with well-known keys in the namespace of the run.
                      properties:
                        secretName:
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - secretName
                      type: object
                    maxItems: 32
                    type: array
                type: object
              exclusive:
                description: 'Removed: use mutex.'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              failurePolicy:
                description: Conditions under which failed cycles end the run early.
                properties:
                  maxConsecutiveFailures:
                    description: Maximum number of consecutive failed cycles. The run fails when more cycles have failed in a row. If unset, the run fails early only if all of its cycles, at least 3 over at least 5m, failed with the same infrastructure error, such as an image that can't be pulled.
                    maximum: 1000000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  maxFailures:
                    description: Maximum number of failed cycles. The run fails when more cycles have failed. Unlimited by default.
                    maximum: 1000000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  stopOnFailure:
                    description: Whether the run fails after its first failed cycle.
                    type: boolean
                  stopOnFinding:
                    description: Whether the run fails as soon as it has a finding, without finishing its cycle.
                    type: boolean
                type: object
              failureRules:
                description: Rules that assign classes to failures, in order of priority. Failures to which no rule applies have a default class.
                items:
                  description: Rule that assigns a class to failures.
                  properties:
                    class:
                      description: 'Class of the failure: `Transient` (a retry can help), `Assertion` (the system under test did not behave as expected), `Timeout` (a step, phase or cycle took too long) or `Infrastructure` (the test environment failed).'
                      enum:
                      - Transient
                      - Assertion
                      - Timeout
                      - Infrastructure
                      type: string
                    when:
                      description: CEL condition on `failure`, which has `reason`, `message`, `transient` and `exitCode`. The first rule whose condition is true applies.
                      maxLength: 4096
                      minLength: 1
                      type: string
                  required:
                  - class
                  - when
                  type: object
                maxItems: 16
                type: array
              holdOnFailure:
                description: Time for which the run is suspended after a failed cycle, so that you can inspect the pods and objects of the cycle. Faults are reverted first. Then the run continues, unless `failurePolicy` ends it. If unset, the pods and objects are deleted at once.
                maxLength: 32
                nullable: true
                type: string
              injections:
                description: Failure injections that run alongside the steps of a phase.
                items:
                  anyOf:
                  - required:
                    - phase
                  - required:
                    - atPhase
                  description: Failure injection that runs alongside the steps of a phase. The fault is reverted when the phase ends, or earlier.
                  properties:
                    atPhase:
                      description: 'Removed: use phase.'
                      type: string
                      x-kubernetes-preserve-unknown-fields: true
                    cluster:
                      description: Role or cluster on which the fault is injected. Defaults to the operator's cluster.
                      maxLength: 40
                      nullable: true
                      type: string
                    cycleInterval:
                      description: 'Number of cycles between injections. With 3, the fault is injected in cycles 3, 6, 9 and so on. Defaults to 1, which means every cycle. To require the recovery from the fault, use an `inject` step with `when: cycle.number % 3 == 0` instead.'
                      maximum: 1000000.0
                      minimum: 1.0
                      nullable: true
                      type: integer
                    every:
                      description: 'Removed: use cycleInterval.'
                      type: integer
                      x-kubernetes-preserve-unknown-fields: true
                    initialDelay:
                      description: Delay between the start of the phase and the injection. Defaults to 0s.
                      maxLength: 32
                      nullable: true
                      type: string
                    interval:
                      description: Time after which the fault is injected again, until the phase ends. At least 1s. If unset, it is injected once.
                      maxLength: 32
                      nullable: true
                      type: string
                    name:
                      description: Name of the injection in the status and in records. No step of the phase can have the same name.
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    offset:
                      description: 'Removed: use initialDelay.'
                      type: string
                      x-kubernetes-preserve-unknown-fields: true
                    phase:
                      description: Name of the phase during which the fault is injected. It can contain parameters, as in `${params.NAME}`.
                      maxLength: 40
                      minLength: 1
                      type: string
                    probability:
                      description: Probability of the injection in each cycle that `cycleInterval` selects, as a decimal from `"0"` to `"1"`. Defaults to `"1"`. The run's `seed` determines in which cycles the fault is injected.
                      maxLength: 12
                      nullable: true
                      pattern: ^(0(\.[0-9]+)?|1(\.0+)?)$
                      type: string
                    target:
                      description: 'Removed: use cluster.'
                      type: string
                      x-kubernetes-preserve-unknown-fields: true
                    template:
                      description: Spec of the `FailureInjection`, with the same rules as in an `inject` step.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    when:
                      description: CEL condition under which the fault is injected. It is evaluated when the fault would be injected.
                      maxLength: 4096
                      minLength: 1
                      nullable: true
                      type: string
                  required:
                  - name
                  - template
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              loads:
                description: Loads that worker pods send from the first cycle to the last one. The first cycle starts when all loads work.
                items:
                  description: Load that lasts from the first cycle to the last one.
                  properties:
                    connectionHint:
                      description: Advice that the message adds if the first requests get no response, such as the name of a NetworkPolicy. With it, a built-in load first waits for a connection, because policies admit a new pod late.
                      maxLength: 1024
                      nullable: true
                      type: string
                    env:
                      description: Environment variables of the workers, each with `name` and `value` or `valueFrom`.
                      items:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      maxItems: 128
                      type: array
                    grpc:
                      description: Unary gRPC calls for the built-in generator.
                      nullable: true
                      properties:
                        address:
                          description: Host and port of the server, such as `orders:50051`.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        auth:
                          description: Credentials of all calls.
                          nullable: true
                          properties:
                            basic:
                              description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            bearerToken:
                              description: Secret with a bearer token.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            oauth2:
                              description: Client credentials with which each worker gets and renews a token.
                              nullable: true
                              properties:
                                audience:
                                  description: Audience of the token, which some servers require.
                                  maxLength: 2048
                                  minLength: 1
                                  nullable: true
                                  type: string
                                clientId:
                                  description: ID of the client.
                                  maxLength: 1024
                                  minLength: 1
                                  nullable: true
                                  type: string
                                clientIdFrom:
                                  description: Secret or ConfigMap with the ID of the client.
                                  nullable: true
                                  properties:
                                    configMapKeyRef:
                                      description: Key of a ConfigMap.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                    secretKeyRef:
                                      description: Key of a Secret.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                                clientSecretFrom:
                                  description: Secret with the secret of the client.
                                  properties:
                                    configMapKeyRef:
                                      description: Key of a ConfigMap.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                    secretKeyRef:
                                      description: Key of a Secret.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                                scopes:
                                  description: Scopes of the token.
                                  items:
                                    maxLength: 1024
                                    type: string
                                  maxItems: 32
                                  type: array
                                tokenUrl:
                                  description: URL of the token endpoint.
                                  maxLength: 2048
                                  minLength: 1
                                  type: string
                              required:
                              - clientSecretFrom
                              - tokenUrl
                              type: object
                          type: object
                        connectionLifetime:
                          description: Maximum age of a connection, as for `http`. Defaults to 30s.
                          maxLength: 32
                          nullable: true
                          type: string
                        descriptorSetFrom:
                          description: ConfigMap or Secret with the output of `protoc --include_imports --descriptor_set_out`. If unset, the workers use the reflection of the server. The health check needs neither.
                          nullable: true
                          properties:
                            configMapKeyRef:
                              description: Key of a ConfigMap.
                              nullable: true
                              properties:
                                key:
                                  description: Key of the value.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                name:
                                  description: Name of the object.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - key
                              - name
                              type: object
                            secretKeyRef:
                              description: Key of a Secret.
                              nullable: true
                              properties:
                                key:
                                  description: Key of the value.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                name:
                                  description: Name of the object.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - key
                              - name
                              type: object
                          type: object
                        headers:
                          description: Metadata of all calls.
                          items:
                            description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                            properties:
                              name:
                                description: Name of the header.
                                maxLength: 256
                                minLength: 1
                                type: string
                              value:
                                description: Value of the header.
                                maxLength: 4096
                                nullable: true
                                type: string
                              valueFrom:
                                description: Secret or ConfigMap with the value of the header.
                                nullable: true
                                properties:
                                  configMapKeyRef:
                                    description: Key of a ConfigMap.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                  secretKeyRef:
                                    description: Key of a Secret.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                          maxItems: 32
                          type: array
                        maxInFlight:
                          description: Maximum number of concurrent calls from one worker. Defaults to 1,000.
                          maximum: 100000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        requests:
                          description: Calls to send, each as often as its weight says.
                          items:
                            description: Unary call of gRPC.
                            properties:
                              body:
                                description: Message as JSON. Defaults to `{}`.
                                maxLength: 65536
                                nullable: true
                                type: string
                              bodyContains:
                                description: String that a response must contain as JSON without spaces. Write all field names as in the `.proto` file, or all in lowerCamelCase.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              expectedStatus:
                                description: Status codes with which the call succeeds, such as `OK` and `NotFound`. Defaults to `OK`.
                                items:
                                  maxLength: 32
                                  type: string
                                maxItems: 17
                                type: array
                              method:
                                description: Full name of the method, such as `shop.Orders/Get`. `grpc.health.v1.Health/Check` succeeds only if the server is `SERVING`.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              name:
                                description: Name of the call. Checks read its results as `loads.LOAD.requests.NAME`.
                                maxLength: 40
                                minLength: 1
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                type: string
                              weight:
                                description: Frequency of the call in relation to the others. Defaults to 1.
                                maximum: 1000000.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                            required:
                            - method
                            - name
                            type: object
                          maxItems: 32
                          minItems: 1
                          type: array
                        timeout:
                          description: Maximum time from the planned start of a call to its end. Defaults to 10s.
                          maxLength: 32
                          nullable: true
                          type: string
                        tls:
                          description: Certificates. If unset, the connections don't use TLS; `{}` trusts the public authorities.
                          nullable: true
                          properties:
                            caBundle:
                              description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                              maxLength: 65536
                              nullable: true
                              type: string
                            caBundleFrom:
                              description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            clientCertificate:
                              description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            insecureSkipVerify:
                              description: Whether to accept any certificate of the server, such as a self-signed one.
                              type: boolean
                            serverName:
                              description: Name that the certificate of the server must have. Defaults to the host of the URL.
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        variables:
                          description: Values that change with each call. Bodies contain them as `$(NAME)`.
                          items:
                            description: Value that changes with each request. Exactly one of `counter`, `random`, `values` and `uuid` is set.
                            properties:
                              counter:
                                description: First value of a counter over all requests and workers of the load.
                                format: int64
                                nullable: true
                                type: integer
                              name:
                                description: Name of the variable.
                                maxLength: 63
                                minLength: 1
                                pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                type: string
                              random:
                                description: Range of random whole numbers.
                                nullable: true
                                properties:
                                  max:
                                    description: Largest number.
                                    format: int64
                                    type: integer
                                  min:
                                    description: Smallest number.
                                    format: int64
                                    type: integer
                                required:
                                - max
                                - min
                                type: object
                              uuid:
                                description: Whether the value is a random UUID.
                                type: boolean
                              values:
                                description: Strings of which each request gets a random one. They are escaped in a URL, and inserted as they are in a body.
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 1000
                                type: array
                            required:
                            - name
                            type: object
                          maxItems: 16
                          type: array
                      required:
                      - address
                      - requests
                      type: object
                    http:
                      description: Requests for the built-in generator, which needs no script or image.
                      nullable: true
                      properties:
                        auth:
                          description: Credentials of all requests.
                          nullable: true
                          properties:
                            basic:
                              description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            bearerToken:
                              description: Secret with a bearer token.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            oauth2:
                              description: Client credentials with which each worker gets and renews a token.
                              nullable: true
                              properties:
                                audience:
                                  description: Audience of the token, which some servers require.
                                  maxLength: 2048
                                  minLength: 1
                                  nullable: true
                                  type: string
                                clientId:
                                  description: ID of the client.
                                  maxLength: 1024
                                  minLength: 1
                                  nullable: true
                                  type: string
                                clientIdFrom:
                                  description: Secret or ConfigMap with the ID of the client.
                                  nullable: true
                                  properties:
                                    configMapKeyRef:
                                      description: Key of a ConfigMap.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                    secretKeyRef:
                                      description: Key of a Secret.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                                clientSecretFrom:
                                  description: Secret with the secret of the client.
                                  properties:
                                    configMapKeyRef:
                                      description: Key of a ConfigMap.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                    secretKeyRef:
                                      description: Key of a Secret.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                                scopes:
                                  description: Scopes of the token.
                                  items:
                                    maxLength: 1024
                                    type: string
                                  maxItems: 32
                                  type: array
                                tokenUrl:
                                  description: URL of the token endpoint.
                                  maxLength: 2048
                                  minLength: 1
                                  type: string
                              required:
                              - clientSecretFrom
                              - tokenUrl
                              type: object
                          type: object
                        checkResponses:
                          description: Whether to find responses to `GET` that have the data of another URL, or that a network fault leaves empty. The workers learn what is normal in their first 45s, which must be free of such faults. They repeat a few values of `random` and `values` for that.
                          type: boolean
                        connectionLifetime:
                          description: Maximum age of a connection. Defaults to 30s. The workers also replace 30 connections per second, so that all pods of a Service get requests. A longer time than the default turns that off.
                          maxLength: 32
                          nullable: true
                          type: string
                        headers:
                          description: Headers of all requests.
                          items:
                            description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                            properties:
                              name:
                                description: Name of the header.
                                maxLength: 256
                                minLength: 1
                                type: string
                              value:
                                description: Value of the header.
                                maxLength: 4096
                                nullable: true
                                type: string
                              valueFrom:
                                description: Secret or ConfigMap with the value of the header.
                                nullable: true
                                properties:
                                  configMapKeyRef:
                                    description: Key of a ConfigMap.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                  secretKeyRef:
                                    description: Key of a Secret.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                          maxItems: 32
                          type: array
                        maxInFlight:
                          description: Maximum number of concurrent requests from one worker to one server. Further requests wait, and are dropped at their timeout. Defaults to 1,000.
                          maximum: 100000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        protocol:
                          description: Version of HTTP.
                          enum:
                          - HTTP1
                          - HTTP2
                          nullable: true
                          type: string
                        requests:
                          description: Requests to send, each as often as its weight says.
                          items:
                            description: Request of the built-in generator.
                            properties:
                              allowClientErrors:
                                description: Whether the request also succeeds with a status from 400 to 499, except 429, as for an invented ID. The verdict names a request that mostly gets such a status, and the run is inconclusive if most requests of the load get a 401 or a 403.
                                type: boolean
                              body:
                                description: Body of the request. If it starts with `{` or `[`, the header `Content-Type` defaults to `application/json`.
                                maxLength: 65536
                                nullable: true
                                type: string
                              bodyContains:
                                description: String that the body of the response must contain.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              expectedStatus:
                                description: Statuses with which the request succeeds. Defaults to all below 400. Redirects are not followed.
                                items:
                                  maximum: 599.0
                                  minimum: 100.0
                                  type: integer
                                maxItems: 16
                                type: array
                              headers:
                                description: Headers of this request. They replace those of all requests with the same name.
                                items:
                                  description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                                  properties:
                                    name:
                                      description: Name of the header.
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    value:
                                      description: Value of the header.
                                      maxLength: 4096
                                      nullable: true
                                      type: string
                                    valueFrom:
                                      description: Secret or ConfigMap with the value of the header.
                                      nullable: true
                                      properties:
                                        configMapKeyRef:
                                          description: Key of a ConfigMap.
                                          nullable: true
                                          properties:
                                            key:
                                              description: Key of the value.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              description: Name of the object.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                        secretKeyRef:
                                          description: Key of a Secret.
                                          nullable: true
                                          properties:
                                            key:
                                              description: Key of the value.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              description: Name of the object.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                      type: object
                                  required:
                                  - name
                                  type: object
                                maxItems: 32
                                type: array
                              method:
                                description: 'HTTP method: `GET` (default), `HEAD`, `POST`, `PUT`, `PATCH`, `DELETE` or `OPTIONS`.'
                                nullable: true
                                pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$
                                type: string
                              name:
                                description: Name of the request. Checks read its results as `loads.LOAD.requests.NAME`.
                                maxLength: 40
                                minLength: 1
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                type: string
                              url:
                                description: URL with the scheme `http` or `https`. Workers run in the namespace of the run, so `http://shop/` reaches its Service `shop`.
                                maxLength: 2048
                                minLength: 1
                                type: string
                              weight:
                                description: Frequency of the request in relation to the others. Defaults to 1.
                                maximum: 1000000.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                            required:
                            - name
                            - url
                            type: object
                          maxItems: 32
                          minItems: 1
                          type: array
                        timeout:
                          description: Maximum time from the planned start of a request to the end of its response. Defaults to 10s.
                          maxLength: 32
                          nullable: true
                          type: string
                        tls:
                          description: Certificates for URLs with the scheme `https`.
                          nullable: true
                          properties:
                            caBundle:
                              description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                              maxLength: 65536
                              nullable: true
                              type: string
                            caBundleFrom:
                              description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            clientCertificate:
                              description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            insecureSkipVerify:
                              description: Whether to accept any certificate of the server, such as a self-signed one.
                              type: boolean
                            serverName:
                              description: Name that the certificate of the server must have. Defaults to the host of the URL.
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        variables:
                          description: Values that change with each request. URLs and bodies contain them as `$(NAME)`.
                          items:
                            description: Value that changes with each request. Exactly one of `counter`, `random`, `values` and `uuid` is set.
                            properties:
                              counter:
                                description: First value of a counter over all requests and workers of the load.
                                format: int64
                                nullable: true
                                type: integer
                              name:
                                description: Name of the variable.
                                maxLength: 63
                                minLength: 1
                                pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                type: string
                              random:
                                description: Range of random whole numbers.
                                nullable: true
                                properties:
                                  max:
                                    description: Largest number.
                                    format: int64
                                    type: integer
                                  min:
                                    description: Smallest number.
                                    format: int64
                                    type: integer
                                required:
                                - max
                                - min
                                type: object
                              uuid:
                                description: Whether the value is a random UUID.
                                type: boolean
                              values:
                                description: Strings of which each request gets a random one. They are escaped in a URL, and inserted as they are in a body.
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 1000
                                type: array
                            required:
                            - name
                            type: object
                          maxItems: 16
                          type: array
                        writes:
                          description: Writes that are read back, in addition to `rate`.
                          nullable: true
                          properties:
                            limit:
                              description: Maximum number of writes. Defaults to 10,000.
                              maximum: 1000000.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            perMinute:
                              description: Number of writes per minute. Defaults to 180.
                              maximum: 600.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            requests:
                              description: Requests that create an item. They take turns.
                              items:
                                description: Request that creates an item, and the paths of that item.
                                properties:
                                  body:
                                    description: Body in which `{token}` stands for the unique string.
                                    maxLength: 65536
                                    minLength: 1
                                    type: string
                                  delete:
                                    description: Whether a `DELETE` of `readPath` removes the item afterward. Defaults to true.
                                    nullable: true
                                    type: boolean
                                  listPath:
                                    description: Path of the list in which duplicates show.
                                    maxLength: 2048
                                    minLength: 1
                                    nullable: true
                                    type: string
                                  name:
                                    description: Name of the request.
                                    type: string
                                  readPath:
                                    description: Path that returns the item, with `{id}` for its ID.
                                    maxLength: 2048
                                    minLength: 1
                                    type: string
                                  until:
                                    description: Text that the read must contain in the end, such as `"status":"done"`. It makes each write a job. Whitespace doesn't count.
                                    maxLength: 256
                                    minLength: 1
                                    nullable: true
                                    type: string
                                  url:
                                    description: URL of a `POST`. If it has `{token}`, the method is `PUT`.
                                    maxLength: 2048
                                    minLength: 1
                                    type: string
                                required:
                                - body
                                - name
                                - readPath
                                - url
                                type: object
                              maxItems: 8
                              minItems: 1
                              type: array
                          required:
                          - requests
                          type: object
                      required:
                      - requests
                      type: object
                    k6:
                      description: Script for k6. It determines the rate, and its thresholds become checks of the run.
                      nullable: true
                      properties:
                        args:
                          description: Further arguments for the program.
                          items:
                            maxLength: 4096
                            type: string
                          maxItems: 64
                          type: array
                        ignoredThresholds:
                          description: Metrics whose thresholds don't become checks, written as in the script.
                          items:
                            maxLength: 1024
                            type: string
                          maxItems: 64
                          type: array
                        image:
                          description: Image that has the program in its `PATH`.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        path:
                          description: Path of the script in the image.
                          maxLength: 1024
                          minLength: 1
                          nullable: true
                          type: string
                        script:
                          description: Source code of the script. The operator evaluates no expressions in it; pass values in `env`.
                          maxLength: 131072
                          minLength: 1
                          nullable: true
                          type: string
                        scriptFrom:
                          description: ConfigMap or Secret with the script. Its other keys are files in the same directory, which the script can import.
                          nullable: true
                          properties:
                            configMapKeyRef:
                              description: Key of a ConfigMap.
                              nullable: true
                              properties:
                                key:
                                  description: Key of the value.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                name:
                                  description: Name of the object.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - key
                              - name
                              type: object
                            secretKeyRef:
                              description: Key of a Secret.
                              nullable: true
                              properties:
                                key:
                                  description: Key of the value.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                name:
                                  description: Name of the object.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - key
                              - name
                              type: object
                          type: object
                      required:
                      - image
                      type: object
                    locust:
                      description: Script for Locust.
                      nullable: true
                      properties:
                        args:
                          description: Further arguments for the program.
                          items:
                            maxLength: 4096
                            type: string
                          maxItems: 64
                          type: array
                        host:
                          description: URL to which the paths of the script are relative. Defaults to the `host` in the script.
                          maxLength: 2048
                          minLength: 1
                          nullable: true
                          type: string
                        image:
                          description: Image that has the program in its `PATH`.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        path:
                          description: Path of the script in the image.
                          maxLength: 1024
                          minLength: 1
                          nullable: true
                          type: string
                        script:
                          description: Source code of the script. The operator evaluates no expressions in it; pass values in `env`.
                          maxLength: 131072
                          minLength: 1
                          nullable: true
                          type: string
                        scriptFrom:
                          description: ConfigMap or Secret with the script. Its other keys are files in the same directory, which the script can import.
                          nullable: true
                          properties:
                            configMapKeyRef:
                              description: Key of a ConfigMap.
                              nullable: true
                              properties:
                                key:
                                  description: Key of the value.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                name:
                                  description: Name of the object.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - key
                              - name
                              type: object
                            secretKeyRef:
                              description: Key of a Secret.
                              nullable: true
                              properties:
                                key:
                                  description: Key of the value.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                name:
                                  description: Name of the object.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - key
                              - name
                              type: object
                          type: object
                        shareShape:
                          description: Whether the workers divide the users of a `LoadTestShape`, and a step ends with the shape. Otherwise, each worker starts all of them.
                          type: boolean
                        spawnRate:
                          description: Number of users that start per second. Defaults to `users`.
                          maximum: 1000000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        users:
                          description: Number of users of all workers together.
                          maximum: 1000000.0
                          minimum: 1.0
                          type: integer
                      required:
                      - image
                      - users
                      type: object
                    minShare:
                      description: Share of the requested load that the workers must send for the run to succeed, as a percentage. Defaults to `99%`.
                      maxLength: 12
                      nullable: true
                      pattern: ^[0-9]+(\.[0-9]+)?%$
                      type: string
                    name:
                      description: Name of the load. Checks and expressions read its results as `loads.NAME`.
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    rate:
                      description: Number of requests per second that all workers together send with `http`, `grpc` or `tcp`. With `stages`, the rate at the start, which defaults to 0.
                      maximum: 10000000.0
                      minimum: 0.0
                      nullable: true
                      type: integer
                    resources:
                      description: 'Resource requests and limits of each worker. They replace the defaults: requests of 100m CPU and 32Mi, and limits of 1 CPU and 256Mi. Scripts request 128Mi, and have limits of 2 CPUs and 1Gi.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    stages:
                      description: Changes of `rate`, in order. The rate of the last stage continues until the load ends.
                      items:
                        description: Even change of the rate.
                        properties:
                          duration:
                            description: Duration of the stage. With 0s, the rate changes at once.
                            maxLength: 32
                            type: string
                          rate:
                            description: Number of requests per second at the end of the stage.
                            maximum: 10000000.0
                            minimum: 0.0
                            type: integer
                        required:
                        - duration
                        - rate
                        type: object
                      maxItems: 32
                      type: array
                    stopAtFailureRate:
                      description: Share of failed requests within ten seconds at which the load stops and fails, such as `50%`. If unset, failures don't stop it.
                      maxLength: 12
                      nullable: true
                      pattern: ^[0-9]+(\.[0-9]+)?%$
                      type: string
                    tcp:
                      description: Requests for the built-in generator that connect, send bytes and expect a reply.
                      nullable: true
                      properties:
                        address:
                          description: Host and port of the server, such as `cache:6379`.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        encoding:
                          description: Form in which bytes are written.
                          enum:
                          - Text
                          - Hex
                          nullable: true
                          type: string
                        maxInFlight:
                          description: Maximum number of concurrent connections from one worker. Defaults to 1,000.
                          maximum: 100000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        requests:
                          description: Requests to send, each as often as its weight says.
                          items:
                            description: Request over a new connection.
                            properties:
                              expect:
                                description: Bytes that the reply must contain, such as `+PONG`. If unset, the request succeeds without a reply, even if the server hangs.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              name:
                                description: Name of the request. Checks read its results as `loads.LOAD.requests.NAME`.
                                maxLength: 40
                                minLength: 1
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                type: string
                              send:
                                description: Bytes to send, such as `"PING\r\n"` in double quotes.
                                maxLength: 65536
                                nullable: true
                                type: string
                              weight:
                                description: Frequency of the request in relation to the others. Defaults to 1.
                                maximum: 1000000.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                            required:
                            - name
                            type: object
                          maxItems: 32
                          minItems: 1
                          type: array
                        timeout:
                          description: Maximum time from the planned start of a request to its reply. Defaults to 10s.
                          maxLength: 32
                          nullable: true
                          type: string
                        tls:
                          description: Certificates. If unset, the connections don't use TLS; `{}` trusts the public authorities.
                          nullable: true
                          properties:
                            caBundle:
                              description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                              maxLength: 65536
                              nullable: true
                              type: string
                            caBundleFrom:
                              description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            clientCertificate:
                              description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            insecureSkipVerify:
                              description: Whether to accept any certificate of the server, such as a self-signed one.
                              type: boolean
                            serverName:
                              description: Name that the certificate of the server must have. Defaults to the host of the URL.
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        variables:
                          description: Values that change with each request. `send` contains them as `$(NAME)`. Only for `Text`.
                          items:
                            description: Value that changes with each request. Exactly one of `counter`, `random`, `values` and `uuid` is set.
                            properties:
                              counter:
                                description: First value of a counter over all requests and workers of the load.
                                format: int64
                                nullable: true
                                type: integer
                              name:
                                description: Name of the variable.
                                maxLength: 63
                                minLength: 1
                                pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                type: string
                              random:
                                description: Range of random whole numbers.
                                nullable: true
                                properties:
                                  max:
                                    description: Largest number.
                                    format: int64
                                    type: integer
                                  min:
                                    description: Smallest number.
                                    format: int64
                                    type: integer
                                required:
                                - max
                                - min
                                type: object
                              uuid:
                                description: Whether the value is a random UUID.
                                type: boolean
                              values:
                                description: Strings of which each request gets a random one. They are escaped in a URL, and inserted as they are in a body.
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 1000
                                type: array
                            required:
                            - name
                            type: object
                          maxItems: 16
                          type: array
                      required:
                      - address
                      - requests
                      type: object
                    template:
                      description: Pod template of the workers with `metadata` and `spec`, for fields such as `nodeSelector` and `imagePullSecrets`.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    warmUp:
                      description: Time at the start of the load whose requests don't count. The first cycle, or the next step, waits for its end. Defaults to 0s.
                      maxLength: 32
                      nullable: true
                      type: string
                    workers:
                      description: Number of pods that share the load. Defaults to 1.
                      maximum: 256.0
                      minimum: 1.0
                      nullable: true
                      type: integer
                  required:
                  - name
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              monitors:
                description: Monitors that run alongside the steps, from the start to the end of the run.
                items:
                  description: Check that runs alongside the steps, from the start to the end of the run.
                  properties:
                    alerts:
                      description: Alert rules. If unset, `podHealth`, `podLogs` and `http` have default rules.
                      items:
                        description: Rule that fires an alert.
                        properties:
                          for:
                            description: Time for which `when` must be true before the alert fires. Defaults to 0s.
                            maxLength: 32
                            nullable: true
                            type: string
                          keepFiringFor:
                            description: Time for which the alert continues to fire after `when` has become false. Defaults to 0s.
                            maxLength: 32
                            nullable: true
                            type: string
                          message:
                            description: Text that explains the alert. Defaults to the condition.
                            maxLength: 160
                            minLength: 1
                            nullable: true
                            type: string
                          name:
                            description: Name of the alert, such as `QueueStuck`.
                            maxLength: 40
                            minLength: 1
                            pattern: ^[A-Za-z]([-A-Za-z0-9]*[A-Za-z0-9])?$
                            type: string
                          policy:
                            default: Record
                            description: 'Effect of the alert on the run. `Record` (default): none. `FailCycle`: each cycle during which the alert fires fails. `FailRun`: as `FailCycle`, and the run fails after that cycle. `Abort`: the run is aborted immediately. `Invalidate`: the run ends immediately as inconclusive.'
                            enum:
                            - Record
                            - FailCycle
                            - FailRun
                            - Abort
                            - Invalidate
                            - record
                            - failCycle
                            - failRun
                            - abort
                            type: string
                          severity:
                            default: Warning
                            description: 'Severity of the alert: `Info`, `Warning` (default) or `Critical`.'
                            enum:
                            - Info
                            - Warning
                            - Critical
                            type: string
                          when:
                            description: CEL condition under which the alert fires. It can read the sample as `value`, and the data of the monitor as `object` (`resource`), `pod` (`podHealth`), `usage` (`podUsage`), `resources` (`podLeaks`), `log` (`podLogs`), `labels` (`promql`) or `response` (`http`).
                            maxLength: 4096
                            minLength: 1
                            type: string
                        required:
                        - name
                        - when
                        type: object
                      maxItems: 8
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    cluster:
                      description: Role or cluster that is monitored. Only for `resource`, `podHealth`, `podUsage`, `podLeaks`, `podLogs` and `http.service`. Defaults to the operator's cluster.
                      maxLength: 40
                      nullable: true
                      type: string
                    http:
                      description: HTTP request whose response is monitored. If `alerts` is unset, the alert `Unavailable` fires if there is no response, or if its status is 400 or higher.
                      nullable: true
                      properties:
                        auth:
                          description: Credentials from a Secret, which the service account must be able to read.
                          nullable: true
                          properties:
                            basic:
                              description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            bearerToken:
                              description: Secret with a bearer token.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          type: object
                        caBundle:
                          description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                          maxLength: 65536
                          nullable: true
                          type: string
                        headers:
                          description: HTTP headers of the request.
                          items:
                            description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                            properties:
                              name:
                                description: Name of the header.
                                maxLength: 256
                                minLength: 1
                                type: string
                              value:
                                description: Value of the header.
                                maxLength: 4096
                                nullable: true
                                type: string
                              valueFrom:
                                description: Secret or ConfigMap with the value of the header.
                                nullable: true
                                properties:
                                  configMapKeyRef:
                                    description: Key of a ConfigMap.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                  secretKeyRef:
                                    description: Key of a Secret.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                          maxItems: 16
                          type: array
                          x-kubernetes-list-map-keys:
                          - name
                          x-kubernetes-list-type: map
                        service:
                          description: Service to which the API server of the monitor's `cluster` forwards a GET request.
                          nullable: true
                          properties:
                            name:
                              description: Name of the Service.
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              description: Namespace of the Service. Defaults to the namespace of the run.
                              maxLength: 1024
                              nullable: true
                              type: string
                            path:
                              description: Path of the request, such as `/orders?state=open`. Defaults to `/`.
                              maxLength: 2048
                              nullable: true
                              type: string
                            port:
                              description: Number or name of the Service's port.
                              maxLength: 1024
                              minimum: 0.0
                              x-kubernetes-int-or-string: true
                            scheme:
                              description: 'Protocol of the port: `HTTP` (default) or `HTTPS`. The API server does not verify the certificate of the Service.'
                              enum:
                              - HTTP
                              - HTTPS
                              type: string
                          required:
                          - name
                          - port
                          type: object
                        tls:
                          description: Certificates for a URL with the scheme `https`.
                          nullable: true
                          properties:
                            caBundle:
                              description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                              maxLength: 65536
                              nullable: true
                              type: string
                            caBundleFrom:
                              description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            clientCertificate:
                              description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            insecureSkipVerify:
                              description: Whether to accept any certificate of the server, such as a self-signed one.
                              type: boolean
                            serverName:
                              description: Name that the certificate of the server must have. Defaults to the host of the URL.
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        url:
                          description: URL to which the operator sends a GET request. The host name of a Service must include its namespace, as in `http://shop.shop.svc`.
                          maxLength: 2048
                          minLength: 1
                          nullable: true
                          type: string
                      type: object
                    interval:
                      description: Interval between two samples, at least 1s. Defaults to 15s, and to 5s for `podLeaks`.
                      maxLength: 32
                      nullable: true
                      type: string
                    name:
                      description: Name of the monitor.
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    podHealth:
                      description: Pods whose health is monitored. If `alerts` is unset, the alerts `OOMKilled`, `CrashLoop`, `Restarted` and, after 1m, `NotReady` can fire.
                      nullable: true
                      properties:
                        labels:
                          description: 'Removed: use selector.'
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        namespace:
                          description: Namespace of the pods. Defaults to the namespace of the run.
                          maxLength: 1024
                          nullable: true
                          type: string
                        owner:
                          description: Workload that the pods must also belong to. Defaults to any.
                          nullable: true
                          properties:
                            kind:
                              description: Kind of the workload, such as `Deployment` or `StatefulSet`.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: Name of the workload.
                              maxLength: 1024
                              minLength: 1
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                        policy:
                          description: Effect of a firing alert on the run.
                          enum:
                          - Record
                          - FailCycle
                          - FailRun
                          - Abort
                          - Invalidate
                          - record
                          - failCycle
                          - failRun
                          - abort
                          nullable: true
                          type: string
                        sameBuilds:
                          description: Whether the run ends without a verdict if the tag of an image has moved, so that a container runs another build than at the start.
                          type: boolean
                        selector:
                          description: Label selector for the pods. Defaults to all pods.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                        watchChanges:
                          description: Whether the run notices what others change. It ends without a verdict if the `owner` is deleted, scaled to zero or gets another pod template. Requests don't count while its only pod is evicted, or a dependency in the namespace restarts or has a fault of another run.
                          type: boolean
                      type: object
                    podLeaks:
                      description: Pods in which an ephemeral container measures memory, heap, goroutines, threads, descriptors, sockets and processes. The check `NAME/leaks` fails the run if one of them keeps growing, and names the function, class or file.
                      nullable: true
                      properties:
                        container:
                          description: Name of the container that is inspected. Defaults to the one that `kubectl exec` would choose, but no proxy of a service mesh.
                          maxLength: 1024
                          nullable: true
                          type: string
                        forceCollections:
                          description: Whether to force garbage collections, which pause the program. The heap of a JVM or of Node.js can't be measured without them. For this, the inspector sends `SIGQUIT` to a JVM and `SIGUSR1` to Node.js. Requires the label that allows injections in the namespace. Defaults to true.
                          nullable: true
                          type: boolean
                        gauges:
                          description: Prometheus metrics of the program that must not keep growing either.
                          nullable: true
                          properties:
                            names:
                              description: Names of up to 4 gauges. The time series of each one are added up.
                              items:
                                maxLength: 100
                                minLength: 1
                                type: string
                              maxItems: 4
                              minItems: 1
                              type: array
                            path:
                              description: Path of the metrics. Defaults to `/metrics`.
                              maxLength: 256
                              nullable: true
                              type: string
                            port:
                              description: Port of the pod.
                              maximum: 65535.0
                              minimum: 1.0
                              type: integer
                          required:
                          - names
                          - port
                          type: object
                        ignore:
                          description: Growth that is expected, such as that of a cache. Each item is a resource, such as `memory`, or a part of the name of a function, a class, a file or a peer.
                          items:
                            maxLength: 160
                            minLength: 1
                            type: string
                          maxItems: 16
                          type: array
                        image:
                          description: Image whose containers are checked, such as that of a new release. Others are only measured. Defaults to all images.
                          maxLength: 1024
                          minLength: 1
                          nullable: true
                          type: string
                        lifecycle:
                          description: 'Warnings about how the container starts, stops and idles: a start that its liveness probe barely allows, an ignored `SIGTERM`, a heap limit above the memory limit, and files that pile up. The verdict waits up to a minute for pods that stop.'
                          nullable: true
                          properties:
                            keepAlive:
                              description: Port behind a load balancer. Two connections stay idle on it, and get a warning if the server closes them within 55s.
                              nullable: true
                              properties:
                                loadBalancer:
                                  description: Name of the load balancer in the warning, such as `Ingress shop`.
                                  maxLength: 160
                                  minLength: 1
                                  type: string
                                port:
                                  description: Port of the pod.
                                  maximum: 65535.0
                                  minimum: 1.0
                                  type: integer
                                url:
                                  description: Scheme, header `Host` and path of the GET request on each connection. If the port has an HTTP probe, its request is sent instead.
                                  maxLength: 2048
                                  minLength: 1
                                  type: string
                              required:
                              - loadBalancer
                              - port
                              - url
                              type: object
                          type: object
                        namespace:
                          description: Namespace of the pods. Defaults to the namespace of the run.
                          maxLength: 1024
                          nullable: true
                          type: string
                        onlyMemory:
                          description: Whether to check only `memory` and `heap`, as for a proxy that keeps many connections. Then a busy container is no spin either.
                          type: boolean
                        owner:
                          description: Workload that the pods must also belong to. Defaults to any.
                          nullable: true
                          properties:
                            kind:
                              description: Kind of the workload, such as `Deployment` or `StatefulSet`.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: Name of the workload.
                              maxLength: 1024
                              minLength: 1
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                        pprofPort:
                          description: Port that serves `/debug/pprof` with HTTP. Defaults to any port of a Go program that does.
                          maximum: 65535.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        profileCpu:
                          description: Whether to take a CPU profile of 4 seconds now and then, from Go and Node.js. A check that compares the CPU per request of phases then names the function that needs more. Has the same requirements as forced collections.
                          type: boolean
                        residues:
                          description: Search for small amounts that each fault leaves behind, such as 10 sockets. With this field, the inspector measures all resources in each interval, and each fault waits for a sample after its recovery. A decision needs three cycles.
                          nullable: true
                          properties:
                            calmTime:
                              description: Time within which a healthy program releases what a fault has taken. If a residue is suspected, the verdict waits until the last fault is that old. Defaults to 100s.
                              maxLength: 32
                              nullable: true
                              type: string
                          type: object
                        selector:
                          description: Label selector for the pods, of which up to 12 are inspected. Defaults to all pods that no run has created.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                      type: object
                    podLogs:
                      description: Pods whose logs are searched for patterns. The records keep the first matching lines. If `alerts` is unset, the alert `LogMatched` fires at each match.
                      nullable: true
                      properties:
                        container:
                          description: Name of the container whose log is read. Defaults to all containers.
                          maxLength: 1024
                          nullable: true
                          type: string
                        ignore:
                          description: Regular expressions for lines that never match.
                          items:
                            maxLength: 256
                            minLength: 1
                            type: string
                          maxItems: 16
                          type: array
                        namespace:
                          description: Namespace of the pods. Defaults to the namespace of the run.
                          maxLength: 1024
                          nullable: true
                          type: string
                        otherContainers:
                          description: Names of more containers whose logs are read together with that of `container`.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 16
                          type: array
                        outside:
                          description: Time whose lines never match, such as that of faults, and the 10 seconds after it.
                          nullable: true
                          properties:
                            injection:
                              description: Name of an entry in `injections`, or of an `inject` step.
                              maxLength: 100
                              minLength: 1
                              nullable: true
                              type: string
                            phase:
                              description: Name of a phase.
                              maxLength: 100
                              minLength: 1
                              nullable: true
                              type: string
                            phases:
                              description: Names of more phases.
                              items:
                                maxLength: 100
                                minLength: 1
                                type: string
                              maxItems: 16
                              type: array
                          type: object
                        owner:
                          description: Workload that the pods must also belong to. Defaults to any.
                          nullable: true
                          properties:
                            kind:
                              description: Kind of the workload, such as `Deployment` or `StatefulSet`.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: Name of the workload.
                              maxLength: 1024
                              minLength: 1
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                        patterns:
                          description: Regular expressions, such as `panic` or `(?i)data race`. A line matches if it contains a match of one of them.
                          items:
                            maxLength: 256
                            minLength: 1
                            type: string
                          maxItems: 16
                          minItems: 1
                          type: array
                        policy:
                          description: Effect of a firing alert on the run.
                          enum:
                          - Record
                          - FailCycle
                          - FailRun
                          - Abort
                          - Invalidate
                          nullable: true
                          type: string
                        selector:
                          description: Label selector for the pods. Defaults to all pods.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                      required:
                      - patterns
                      type: object
                    podUsage:
                      description: Pods whose CPU, memory and disk usage is monitored, without Prometheus.
                      nullable: true
                      properties:
                        namespace:
                          description: Namespace of the pods. Defaults to the namespace of the run.
                          maxLength: 1024
                          nullable: true
                          type: string
                        owner:
                          description: Workload that the pods must also belong to. Defaults to any.
                          nullable: true
                          properties:
                            kind:
                              description: Kind of the workload, such as `Deployment` or `StatefulSet`.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: Name of the workload.
                              maxLength: 1024
                              minLength: 1
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                        selector:
                          description: Label selector for the pods. Defaults to all pods.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                      type: object
                    promql:
                      description: Prometheus query whose result is monitored.
                      nullable: true
                      properties:
                        auth:
                          description: Credentials from a Secret, which the service account must be able to read.
                          nullable: true
                          properties:
                            basic:
                              description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            bearerToken:
                              description: Secret with a bearer token.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          type: object
                        caBundle:
                          description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                          maxLength: 65536
                          nullable: true
                          type: string
                        headers:
                          description: HTTP headers of the request.
                          items:
                            description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                            properties:
                              name:
                                description: Name of the header.
                                maxLength: 256
                                minLength: 1
                                type: string
                              value:
                                description: Value of the header.
                                maxLength: 4096
                                nullable: true
                                type: string
                              valueFrom:
                                description: Secret or ConfigMap with the value of the header.
                                nullable: true
                                properties:
                                  configMapKeyRef:
                                    description: Key of a ConfigMap.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                  secretKeyRef:
                                    description: Key of a Secret.
                                    nullable: true
                                    properties:
                                      key:
                                        description: Key of the value.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        description: Name of the object.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                          maxItems: 16
                          type: array
                          x-kubernetes-list-map-keys:
                          - name
                          x-kubernetes-list-type: map
                        query:
                          description: Prometheus query that returns a vector or a scalar. Each time series of the result is evaluated separately.
                          maxLength: 4096
                          minLength: 1
                          type: string
                        tls:
                          description: Certificates for a URL with the scheme `https`.
                          nullable: true
                          properties:
                            caBundle:
                              description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                              maxLength: 65536
                              nullable: true
                              type: string
                            caBundleFrom:
                              description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            clientCertificate:
                              description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                              nullable: true
                              properties:
                                secretName:
                                  description: Name of the Secret.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            insecureSkipVerify:
                              description: Whether to accept any certificate of the server, such as a self-signed one.
                              type: boolean
                            serverName:
                              description: Name that the certificate of the server must have. Defaults to the host of the URL.
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        url:
                          description: Base URL of the Prometheus server, such as `http://prometheus.monitoring.svc:9090`. The operator sends the request, so the host name of a Service must include its namespace.
                          maxLength: 2048
                          minLength: 1
                          type: string
                      required:
                      - query
                      - url
                      type: object
                    resource:
                      description: Objects to monitor. Conditions read each object as `object`, which is null if an object with a `name` doesn't exist.
                      nullable: true
                      properties:
                        apiVersion:
                          description: API version of the objects, such as `apps/v1`.
                          maxLength: 317
                          minLength: 1
                          type: string
                        kind:
                          description: Kind of the objects, such as `StatefulSet`.
                          maxLength: 63
                          minLength: 1
                          type: string
                        labels:
                          description: 'Removed: use selector.'
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        name:
                          description: Name of a single object. If unset, `selector` applies.
                          maxLength: 1024
                          nullable: true
                          type: string
                        namespace:
                          description: Namespace of the objects. Defaults to the namespace of the run.
                          maxLength: 1024
                          nullable: true
                          type: string
                        selector:
                          description: Label selector for the objects. Defaults to all objects of the kind.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                      required:
                      - apiVersion
                      - kind
                      type: object
                    target:
                      description: 'Removed: use cluster.'
                      type: string
                      x-kubernetes-preserve-unknown-fields: true
                    value:
                      description: 'CEL expression for the sample, which must be a number or a boolean. The default depends on the source: 1 for each object, the number of restarts of a pod (`podHealth`), its memory in bytes (`podUsage`, `podLeaks`), its new matching lines (`podLogs`), the value of a time series, or the response time in milliseconds.'
                      maxLength: 4096
                      minLength: 1
                      nullable: true
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              mutex:
                anyOf:
                - required:
                  - name
                - required:
                  - key
                description: Mutex that the run must hold to start. Only one run at a time can hold it.
                nullable: true
                properties:
                  key:
                    description: 'Removed: use name.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                  name:
                    description: Name of the mutex. Runs in the same namespace with the same mutex execute one at a time.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                type: object
              notifications:
                description: Server that is notified about failures, recoveries, alerts, faults that can't be reverted, and the verdict.
                nullable: true
                properties:
                  body:
                    description: JSON body of the requests to a webhook. Strings can contain `${...}` with the variables `notification`, `run` and `params`. Defaults to an event in the format `CloudEvents` 1.0.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  secretName:
                    description: 'Name of a Secret in the namespace of the run, which the run''s service account can read. The key `url` has the URL of the server, and the other keys are optional: `token` for a bearer token, or `username` and `password`; `ca.crt` for a private certificate authority; `tls.crt` and `tls.key` for a certificate of the client.'
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                  type:
                    default: Webhook
                    description: 'API of the server: `Webhook` (default) or `Alertmanager`.'
                    enum:
                    - Webhook
                    - Alertmanager
                    type: string
                required:
                - secretName
                type: object
              parameters:
                description: Parameters that expressions read as `params.NAME`.
                items:
                  description: Value that expressions read as `params.NAME`.
                  properties:
                    name:
                      description: Name of the parameter. Expressions read its value as `params.NAME`.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                      type: string
                    value:
                      description: Value of the parameter. It can refer to other parameters, as in `${params.NAME}`.
                      maxLength: 16384
                      type: string
                  required:
                  - name
                  - value
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              phases:
                description: Phases that each cycle executes in order. Required, unless the template has phases.
                items:
                  description: Phase of a cycle. Its steps run in order.
                  properties:
                    faultPolicy:
                      description: How often the faults of a phase occur.
                      enum:
                      - Fixed
                      - Adaptive
                      nullable: true
                      type: string
                    finally:
                      description: Whether the phase runs at the end of each cycle, even if an earlier phase failed, the cycle timed out or the run was aborted. A failed step doesn't prevent the next ones. These phases must be the last ones. `cleanupTimeout` limits their total duration.
                      type: boolean
                    name:
                      description: Name of the phase. It must be unique within the run.
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    onNotRecovered:
                      description: Repair after a load has not recovered from the fault of an `inject` step. With it, the phase continues after such a step has failed, and later cycles skip a fault from which the load has not recovered. The cycle still fails.
                      nullable: true
                      properties:
                        replacePodsOf:
                          description: Workload of the fault's target pods, such as a Deployment. The step `NAME/replace` replaces the pods that the `target` of the fault selects, and waits until this object is ready and the load has recovered.
                          properties:
                            apiVersion:
                              description: API version of the object, such as `apps/v1`.
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              description: Kind of the object, such as `StatefulSet`.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: Name of the object.
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              description: Namespace of the object. Defaults to the namespace of the run or injection.
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        strategy:
                          description: Way to replace pods that don't recover.
                          enum:
                          - AllAtOnce
                          - Careful
                          nullable: true
                          type: string
                      required:
                      - replacePodsOf
                      type: object
                    retry:
                      description: Policy for repeating the phase if one of its steps fails. Without it, the cycle fails.
                      nullable: true
                      properties:
                        backoff:
                          description: Delay before the first retry. It doubles with each further retry, up to 5m. Defaults to 1s.
                          maxLength: 32
                          nullable: true
                          type: string
                        limit:
                          description: Maximum number of retries after the first attempt, from 1 to 100.
                          maximum: 100.0
                          minimum: 1.0
                          type: integer
                        when:
                          description: CEL condition on `failure`, which has `reason`, `message`, `transient`, `exitCode` and `class`. A retry starts only if it is true. If unset, each failure is retried.
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - limit
                      type: object
                    steps:
                      description: Steps of the phase, which run in order.
                      items:
                        description: Step of a phase.
                        properties:
                          apply:
                            description: Object to create or change with server-side apply.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              deleteAfter:
                                default: Run
                                description: 'Scope after which the object is deleted if this step created it: `Phase`, `Cycle` or `Run` (default). `Never` keeps the object.'
                                enum:
                                - Phase
                                - Cycle
                                - Run
                                - Never
                                type: string
                              force:
                                description: Whether to take over fields that belong to another field manager. Otherwise, the step fails if there are such fields.
                                type: boolean
                              manifest:
                                description: Manifest of the object, with `apiVersion`, `kind` and `metadata.name`. The `items` of a manifest with the kind `List` are applied in order, as the steps `NAME/1`, `NAME/2` and so on.
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - manifest
                            type: object
                          assert:
                            description: Conditions to check once.
                            nullable: true
                            properties:
                              conditions:
                                description: Conditions to check, in order.
                                items:
                                  description: Condition with the message for its failure.
                                  properties:
                                    expression:
                                      description: CEL condition that must be true. It can also read the samples of monitors as `monitors.NAME`, which has `samples`, `minimum`, `mean`, `maximum`, `alerts`, `suspects` and `sparedDependencies`.
                                      maxLength: 4096
                                      minLength: 1
                                      type: string
                                    message:
                                      description: Message of the failure, which can contain `${...}`. By default, it quotes the condition.
                                      maxLength: 1024
                                      minLength: 1
                                      nullable: true
                                      type: string
                                  required:
                                  - expression
                                  type: object
                                maxItems: 16
                                minItems: 1
                                type: array
                            required:
                            - conditions
                            type: object
                          background:
                            description: Whether the step runs in the background, while the next steps run. It is stopped after the last one. A pod then fails only if it exits with an error, and a `wait` step fails if its condition is not met.
                            type: boolean
                          continueOnFailure:
                            description: Whether the phase continues if the step fails. The phase can then succeed.
                            type: boolean
                          delete:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            description: Object to delete.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              ignoreNotFound:
                                default: true
                                description: Whether the step succeeds if the object doesn't exist. Defaults to `true`.
                                type: boolean
                              objectRef:
                                description: Object to delete.
                                properties:
                                  apiVersion:
                                    description: API version of the object, such as `apps/v1`.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    description: Kind of the object, such as `StatefulSet`.
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    description: Namespace of the object. Defaults to the namespace of the run or injection.
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              resource:
                                description: 'Removed: use objectRef.'
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              wait:
                                default: true
                                description: Whether to wait until the object no longer exists. Defaults to `true`.
                                type: boolean
                            type: object
                          failFast:
                            description: Whether a failed step of a parallel group stops the others. Defaults to `true`. If `false`, the others finish before the phase fails.
                            nullable: true
                            type: boolean
                          forEach:
                            description: Items for which the step runs, one after the other. Its expressions read the item as `item`. The steps for the items are called `STEP/ITEM`, or `STEP/1`, `STEP/2` and so on if an item can't be a name. Not for parallel groups.
                            nullable: true
                            properties:
                              items:
                                description: List of items. Each can contain parameters, as in `${params.NAME}`.
                                items:
                                  maxLength: 1024
                                  type: string
                                maxItems: 64
                                type: array
                              parameter:
                                description: Name of a parameter that contains the items, separated by commas. If it is empty, the step doesn't run.
                                maxLength: 63
                                minLength: 1
                                nullable: true
                                type: string
                              step:
                                description: Name of an earlier `list` step. The items are the names of the listed objects. The steps for these items are called `STEP/1`, `STEP/2` and so on.
                                maxLength: 40
                                minLength: 1
                                nullable: true
                                type: string
                            type: object
                          http:
                            description: HTTP request that the operator sends.
                            nullable: true
                            properties:
                              auth:
                                description: Credentials from a Secret, which the service account must be able to read.
                                nullable: true
                                properties:
                                  basic:
                                    description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                                    nullable: true
                                    properties:
                                      secretName:
                                        description: Name of the Secret.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - secretName
                                    type: object
                                  bearerToken:
                                    description: Secret with a bearer token.
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        description: Key of a ConfigMap.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        description: Key of a Secret.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                type: object
                              body:
                                description: Body of the request.
                                maxLength: 65536
                                nullable: true
                                type: string
                              caBundle:
                                description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                                maxLength: 65536
                                nullable: true
                                type: string
                              cluster:
                                description: Role or cluster of `service`. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              expect:
                                description: 'Removed: use successCondition.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              headers:
                                description: HTTP headers of the request.
                                items:
                                  description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                                  properties:
                                    name:
                                      description: Name of the header.
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    value:
                                      description: Value of the header.
                                      maxLength: 4096
                                      nullable: true
                                      type: string
                                    valueFrom:
                                      description: Secret or ConfigMap with the value of the header.
                                      nullable: true
                                      properties:
                                        configMapKeyRef:
                                          description: Key of a ConfigMap.
                                          nullable: true
                                          properties:
                                            key:
                                              description: Key of the value.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              description: Name of the object.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                        secretKeyRef:
                                          description: Key of a Secret.
                                          nullable: true
                                          properties:
                                            key:
                                              description: Key of the value.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              description: Name of the object.
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                      type: object
                                  required:
                                  - name
                                  type: object
                                maxItems: 32
                                type: array
                                x-kubernetes-list-map-keys:
                                - name
                                x-kubernetes-list-type: map
                              method:
                                description: 'HTTP method: `GET` (default), `HEAD`, `POST`, `PUT`, `PATCH` or `DELETE`.'
                                nullable: true
                                pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE)$
                                type: string
                              service:
                                description: Service to which the API server of its cluster forwards the request. This also works on other clusters.
                                nullable: true
                                properties:
                                  name:
                                    description: Name of the Service.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    description: Namespace of the Service. Defaults to the namespace of the run.
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                  path:
                                    description: Path of the request, such as `/orders?state=open`. Defaults to `/`.
                                    maxLength: 2048
                                    nullable: true
                                    type: string
                                  port:
                                    description: Number or name of the Service's port.
                                    maxLength: 1024
                                    minimum: 0.0
                                    x-kubernetes-int-or-string: true
                                  scheme:
                                    description: 'Protocol of the port: `HTTP` (default) or `HTTPS`. The API server does not verify the certificate of the Service.'
                                    enum:
                                    - HTTP
                                    - HTTPS
                                    type: string
                                required:
                                - name
                                - port
                                type: object
                              successCondition:
                                description: CEL condition on `response` under which the step succeeds. `response` has `status`, `headers`, `body`, `json` and `durationMilliseconds`. Defaults to `response.status < 400`.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              tls:
                                description: Certificates for a URL with the scheme `https`.
                                nullable: true
                                properties:
                                  caBundle:
                                    description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                                    maxLength: 65536
                                    nullable: true
                                    type: string
                                  caBundleFrom:
                                    description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        description: Key of a ConfigMap.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        description: Key of a Secret.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                  clientCertificate:
                                    description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                                    nullable: true
                                    properties:
                                      secretName:
                                        description: Name of the Secret.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - secretName
                                    type: object
                                  insecureSkipVerify:
                                    description: Whether to accept any certificate of the server, such as a self-signed one.
                                    type: boolean
                                  serverName:
                                    description: Name that the certificate of the server must have. Defaults to the host of the URL.
                                    maxLength: 253
                                    minLength: 1
                                    nullable: true
                                    type: string
                                type: object
                              url:
                                description: URL of the request, with the scheme `http` or `https`. The operator sends the request, so the host name of a Service must include its namespace, as in `http://shop.shop.svc`. Use `service` for Services that the operator can't reach.
                                maxLength: 2048
                                minLength: 1
                                nullable: true
                                type: string
                            type: object
                          inject:
                            description: Fault to inject. The step waits until the fault is reverted and the system has recovered. It returns the outputs `fault`, `targets`, `injectedAt`, `activeSeconds` and `timeToRecoverSeconds`. If the fault is reversible, the step also returns `revertedAt`. Under load, `failedRequests` and `failingSeconds` are added when the cycle ends.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the fault is injected. Defaults to the operator's cluster. The `FailureInjection` itself is always created in the namespace of the run.
                                maxLength: 40
                                nullable: true
                                type: string
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              template:
                                description: Spec of the `FailureInjection`. `serviceAccountName` defaults to that of the run. Write expressions that only the injection can evaluate with two dollar signs, as in `$${object.status.podIP}`.
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - template
                            type: object
                          job:
                            description: Job to run, for steps that need completions, parallelism or a pod failure policy.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              metadata:
                                description: Metadata of the Job. Only `labels` and `annotations` are used.
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              spec:
                                description: Spec of the Job.
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - spec
                            type: object
                          jobTemplate:
                            description: 'Removed: use job.'
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          list:
                            description: Objects to list. The step returns the outputs `count` and `names` (comma-separated). Both omit objects that are being deleted. The output `terminating` is the number of those objects.
                            nullable: true
                            properties:
                              apiVersion:
                                description: API version of the objects, such as `apps/v1`.
                                maxLength: 317
                                minLength: 1
                                type: string
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              kind:
                                description: Kind of the objects, such as `StatefulSet`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              limit:
                                default: 16
                                description: Maximum number of objects, from 1 to 64. If there are more, the step fails. Defaults to 16.
                                maximum: 64.0
                                minimum: 1.0
                                type: integer
                              namespace:
                                description: Namespace of the objects. Defaults to the namespace of the run.
                                maxLength: 1024
                                nullable: true
                                type: string
                              selector:
                                description: Label selector for the objects. Defaults to all objects of the kind.
                                properties:
                                  matchExpressions:
                                    description: Requirements that the labels of the objects must meet.
                                    items:
                                      properties:
                                        key:
                                          description: Key of the label.
                                          maxLength: 1024
                                          type: string
                                        operator:
                                          description: How the label is compared with the values.
                                          enum:
                                          - In
                                          - NotIn
                                          - Exists
                                          - DoesNotExist
                                          type: string
                                        values:
                                          description: Values for `In` and `NotIn`.
                                          items:
                                            maxLength: 1024
                                            type: string
                                          maxItems: 32
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 32
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      maxLength: 1024
                                      type: string
                                    description: Labels that the objects must have.
                                    maxProperties: 32
                                    type: object
                                type: object
                            required:
                            - apiVersion
                            - kind
                            type: object
                          load:
                            description: Load to send. In the background, it lasts until the phase ends. Checks and expressions read its results as `loads.STEP`.
                            nullable: true
                            properties:
                              connectionHint:
                                description: Advice that the message adds if the first requests get no response, such as the name of a NetworkPolicy. With it, a built-in load first waits for a connection, because policies admit a new pod late.
                                maxLength: 1024
                                nullable: true
                                type: string
                              duration:
                                description: Time for which the load is sent. Required, unless the step runs in the background, has `stages`, or ends with its k6 script or its shared shape.
                                maxLength: 32
                                nullable: true
                                type: string
                              env:
                                description: Environment variables of the workers, each with `name` and `value` or `valueFrom`.
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 128
                                type: array
                              grpc:
                                description: Unary gRPC calls for the built-in generator.
                                nullable: true
                                properties:
                                  address:
                                    description: Host and port of the server, such as `orders:50051`.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  auth:
                                    description: Credentials of all calls.
                                    nullable: true
                                    properties:
                                      basic:
                                        description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                                        nullable: true
                                        properties:
                                          secretName:
                                            description: Name of the Secret.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - secretName
                                        type: object
                                      bearerToken:
                                        description: Secret with a bearer token.
                                        nullable: true
                                        properties:
                                          configMapKeyRef:
                                            description: Key of a ConfigMap.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                          secretKeyRef:
                                            description: Key of a Secret.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                        type: object
                                      oauth2:
                                        description: Client credentials with which each worker gets and renews a token.
                                        nullable: true
                                        properties:
                                          audience:
                                            description: Audience of the token, which some servers require.
                                            maxLength: 2048
                                            minLength: 1
                                            nullable: true
                                            type: string
                                          clientId:
                                            description: ID of the client.
                                            maxLength: 1024
                                            minLength: 1
                                            nullable: true
                                            type: string
                                          clientIdFrom:
                                            description: Secret or ConfigMap with the ID of the client.
                                            nullable: true
                                            properties:
                                              configMapKeyRef:
                                                description: Key of a ConfigMap.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                              secretKeyRef:
                                                description: Key of a Secret.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                            type: object
                                          clientSecretFrom:
                                            description: Secret with the secret of the client.
                                            properties:
                                              configMapKeyRef:
                                                description: Key of a ConfigMap.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                              secretKeyRef:
                                                description: Key of a Secret.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                            type: object
                                          scopes:
                                            description: Scopes of the token.
                                            items:
                                              maxLength: 1024
                                              type: string
                                            maxItems: 32
                                            type: array
                                          tokenUrl:
                                            description: URL of the token endpoint.
                                            maxLength: 2048
                                            minLength: 1
                                            type: string
                                        required:
                                        - clientSecretFrom
                                        - tokenUrl
                                        type: object
                                    type: object
                                  connectionLifetime:
                                    description: Maximum age of a connection, as for `http`. Defaults to 30s.
                                    maxLength: 32
                                    nullable: true
                                    type: string
                                  descriptorSetFrom:
                                    description: ConfigMap or Secret with the output of `protoc --include_imports --descriptor_set_out`. If unset, the workers use the reflection of the server. The health check needs neither.
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        description: Key of a ConfigMap.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        description: Key of a Secret.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                  headers:
                                    description: Metadata of all calls.
                                    items:
                                      description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                                      properties:
                                        name:
                                          description: Name of the header.
                                          maxLength: 256
                                          minLength: 1
                                          type: string
                                        value:
                                          description: Value of the header.
                                          maxLength: 4096
                                          nullable: true
                                          type: string
                                        valueFrom:
                                          description: Secret or ConfigMap with the value of the header.
                                          nullable: true
                                          properties:
                                            configMapKeyRef:
                                              description: Key of a ConfigMap.
                                              nullable: true
                                              properties:
                                                key:
                                                  description: Key of the value.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  description: Name of the object.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                            secretKeyRef:
                                              description: Key of a Secret.
                                              nullable: true
                                              properties:
                                                key:
                                                  description: Key of the value.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  description: Name of the object.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                          type: object
                                      required:
                                      - name
                                      type: object
                                    maxItems: 32
                                    type: array
                                  maxInFlight:
                                    description: Maximum number of concurrent calls from one worker. Defaults to 1,000.
                                    maximum: 100000.0
                                    minimum: 1.0
                                    nullable: true
                                    type: integer
                                  requests:
                                    description: Calls to send, each as often as its weight says.
                                    items:
                                      description: Unary call of gRPC.
                                      properties:
                                        body:
                                          description: Message as JSON. Defaults to `{}`.
                                          maxLength: 65536
                                          nullable: true
                                          type: string
                                        bodyContains:
                                          description: String that a response must contain as JSON without spaces. Write all field names as in the `.proto` file, or all in lowerCamelCase.
                                          maxLength: 4096
                                          minLength: 1
                                          nullable: true
                                          type: string
                                        expectedStatus:
                                          description: Status codes with which the call succeeds, such as `OK` and `NotFound`. Defaults to `OK`.
                                          items:
                                            maxLength: 32
                                            type: string
                                          maxItems: 17
                                          type: array
                                        method:
                                          description: Full name of the method, such as `shop.Orders/Get`. `grpc.health.v1.Health/Check` succeeds only if the server is `SERVING`.
                                          maxLength: 1024
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the call. Checks read its results as `loads.LOAD.requests.NAME`.
                                          maxLength: 40
                                          minLength: 1
                                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                          type: string
                                        weight:
                                          description: Frequency of the call in relation to the others. Defaults to 1.
                                          maximum: 1000000.0
                                          minimum: 1.0
                                          nullable: true
                                          type: integer
                                      required:
                                      - method
                                      - name
                                      type: object
                                    maxItems: 32
                                    minItems: 1
                                    type: array
                                  timeout:
                                    description: Maximum time from the planned start of a call to its end. Defaults to 10s.
                                    maxLength: 32
                                    nullable: true
                                    type: string
                                  tls:
                                    description: Certificates. If unset, the connections don't use TLS; `{}` trusts the public authorities.
                                    nullable: true
                                    properties:
                                      caBundle:
                                        description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                                        maxLength: 65536
                                        nullable: true
                                        type: string
                                      caBundleFrom:
                                        description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                                        nullable: true
                                        properties:
                                          configMapKeyRef:
                                            description: Key of a ConfigMap.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                          secretKeyRef:
                                            description: Key of a Secret.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                        type: object
                                      clientCertificate:
                                        description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                                        nullable: true
                                        properties:
                                          secretName:
                                            description: Name of the Secret.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - secretName
                                        type: object
                                      insecureSkipVerify:
                                        description: Whether to accept any certificate of the server, such as a self-signed one.
                                        type: boolean
                                      serverName:
                                        description: Name that the certificate of the server must have. Defaults to the host of the URL.
                                        maxLength: 253
                                        minLength: 1
                                        nullable: true
                                        type: string
                                    type: object
                                  variables:
                                    description: Values that change with each call. Bodies contain them as `$(NAME)`.
                                    items:
                                      description: Value that changes with each request. Exactly one of `counter`, `random`, `values` and `uuid` is set.
                                      properties:
                                        counter:
                                          description: First value of a counter over all requests and workers of the load.
                                          format: int64
                                          nullable: true
                                          type: integer
                                        name:
                                          description: Name of the variable.
                                          maxLength: 63
                                          minLength: 1
                                          pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                          type: string
                                        random:
                                          description: Range of random whole numbers.
                                          nullable: true
                                          properties:
                                            max:
                                              description: Largest number.
                                              format: int64
                                              type: integer
                                            min:
                                              description: Smallest number.
                                              format: int64
                                              type: integer
                                          required:
                                          - max
                                          - min
                                          type: object
                                        uuid:
                                          description: Whether the value is a random UUID.
                                          type: boolean
                                        values:
                                          description: Strings of which each request gets a random one. They are escaped in a URL, and inserted as they are in a body.
                                          items:
                                            maxLength: 32768
                                            type: string
                                          maxItems: 1000
                                          type: array
                                      required:
                                      - name
                                      type: object
                                    maxItems: 16
                                    type: array
                                required:
                                - address
                                - requests
                                type: object
                              http:
                                description: Requests for the built-in generator, which needs no script or image.
                                nullable: true
                                properties:
                                  auth:
                                    description: Credentials of all requests.
                                    nullable: true
                                    properties:
                                      basic:
                                        description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                                        nullable: true
                                        properties:
                                          secretName:
                                            description: Name of the Secret.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - secretName
                                        type: object
                                      bearerToken:
                                        description: Secret with a bearer token.
                                        nullable: true
                                        properties:
                                          configMapKeyRef:
                                            description: Key of a ConfigMap.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                          secretKeyRef:
                                            description: Key of a Secret.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                        type: object
                                      oauth2:
                                        description: Client credentials with which each worker gets and renews a token.
                                        nullable: true
                                        properties:
                                          audience:
                                            description: Audience of the token, which some servers require.
                                            maxLength: 2048
                                            minLength: 1
                                            nullable: true
                                            type: string
                                          clientId:
                                            description: ID of the client.
                                            maxLength: 1024
                                            minLength: 1
                                            nullable: true
                                            type: string
                                          clientIdFrom:
                                            description: Secret or ConfigMap with the ID of the client.
                                            nullable: true
                                            properties:
                                              configMapKeyRef:
                                                description: Key of a ConfigMap.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                              secretKeyRef:
                                                description: Key of a Secret.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                            type: object
                                          clientSecretFrom:
                                            description: Secret with the secret of the client.
                                            properties:
                                              configMapKeyRef:
                                                description: Key of a ConfigMap.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                              secretKeyRef:
                                                description: Key of a Secret.
                                                nullable: true
                                                properties:
                                                  key:
                                                    description: Key of the value.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    description: Name of the object.
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                            type: object
                                          scopes:
                                            description: Scopes of the token.
                                            items:
                                              maxLength: 1024
                                              type: string
                                            maxItems: 32
                                            type: array
                                          tokenUrl:
                                            description: URL of the token endpoint.
                                            maxLength: 2048
                                            minLength: 1
                                            type: string
                                        required:
                                        - clientSecretFrom
                                        - tokenUrl
                                        type: object
                                    type: object
                                  checkResponses:
                                    description: Whether to find responses to `GET` that have the data of another URL, or that a network fault leaves empty. The workers learn what is normal in their first 45s, which must be free of such faults. They repeat a few values of `random` and `values` for that.
                                    type: boolean
                                  connectionLifetime:
                                    description: Maximum age of a connection. Defaults to 30s. The workers also replace 30 connections per second, so that all pods of a Service get requests. A longer time than the default turns that off.
                                    maxLength: 32
                                    nullable: true
                                    type: string
                                  headers:
                                    description: Headers of all requests.
                                    items:
                                      description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                                      properties:
                                        name:
                                          description: Name of the header.
                                          maxLength: 256
                                          minLength: 1
                                          type: string
                                        value:
                                          description: Value of the header.
                                          maxLength: 4096
                                          nullable: true
                                          type: string
                                        valueFrom:
                                          description: Secret or ConfigMap with the value of the header.
                                          nullable: true
                                          properties:
                                            configMapKeyRef:
                                              description: Key of a ConfigMap.
                                              nullable: true
                                              properties:
                                                key:
                                                  description: Key of the value.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  description: Name of the object.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                            secretKeyRef:
                                              description: Key of a Secret.
                                              nullable: true
                                              properties:
                                                key:
                                                  description: Key of the value.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  description: Name of the object.
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                          type: object
                                      required:
                                      - name
                                      type: object
                                    maxItems: 32
                                    type: array
                                  maxInFlight:
                                    description: Maximum number of concurrent requests from one worker to one server. Further requests wait, and are dropped at their timeout. Defaults to 1,000.
                                    maximum: 100000.0
                                    minimum: 1.0
                                    nullable: true
                                    type: integer
                                  protocol:
                                    description: Version of HTTP.
                                    enum:
                                    - HTTP1
                                    - HTTP2
                                    nullable: true
                                    type: string
                                  requests:
                                    description: Requests to send, each as often as its weight says.
                                    items:
                                      description: Request of the built-in generator.
                                      properties:
                                        allowClientErrors:
                                          description: Whether the request also succeeds with a status from 400 to 499, except 429, as for an invented ID. The verdict names a request that mostly gets such a status, and the run is inconclusive if most requests of the load get a 401 or a 403.
                                          type: boolean
                                        body:
                                          description: Body of the request. If it starts with `{` or `[`, the header `Content-Type` defaults to `application/json`.
                                          maxLength: 65536
                                          nullable: true
                                          type: string
                                        bodyContains:
                                          description: String that the body of the response must contain.
                                          maxLength: 4096
                                          minLength: 1
                                          nullable: true
                                          type: string
                                        expectedStatus:
                                          description: Statuses with which the request succeeds. Defaults to all below 400. Redirects are not followed.
                                          items:
                                            maximum: 599.0
                                            minimum: 100.0
                                            type: integer
                                          maxItems: 16
                                          type: array
                                        headers:
                                          description: Headers of this request. They replace those of all requests with the same name.
                                          items:
                                            description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                                            properties:
                                              name:
                                                description: Name of the header.
                                                maxLength: 256
                                                minLength: 1
                                                type: string
                                              value:
                                                description: Value of the header.
                                                maxLength: 4096
                                                nullable: true
                                                type: string
                                              valueFrom:
                                                description: Secret or ConfigMap with the value of the header.
                                                nullable: true
                                                properties:
                                                  configMapKeyRef:
                                                    description: Key of a ConfigMap.
                                                    nullable: true
                                                    properties:
                                                      key:
                                                        description: Key of the value.
                                                        maxLength: 253
                                                        minLength: 1
                                                        type: string
                                                      name:
                                                        description: Name of the object.
                                                        maxLength: 253
                                                        minLength: 1
                                                        type: string
                                                    required:
                                                    - key
                                                    - name
                                                    type: object
                                                  secretKeyRef:
                                                    description: Key of a Secret.
                                                    nullable: true
                                                    properties:
                                                      key:
                                                        description: Key of the value.
                                                        maxLength: 253
                                                        minLength: 1
                                                        type: string
                                                      name:
                                                        description: Name of the object.
                                                        maxLength: 253
                                                        minLength: 1
                                                        type: string
                                                    required:
                                                    - key
                                                    - name
                                                    type: object
                                                type: object
                                            required:
                                            - name
                                            type: object
                                          maxItems: 32
                                          type: array
                                        method:
                                          description: 'HTTP method: `GET` (default), `HEAD`, `POST`, `PUT`, `PATCH`, `DELETE` or `OPTIONS`.'
                                          nullable: true
                                          pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$
                                          type: string
                                        name:
                                          description: Name of the request. Checks read its results as `loads.LOAD.requests.NAME`.
                                          maxLength: 40
                                          minLength: 1
                                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                          type: string
                                        url:
                                          description: URL with the scheme `http` or `https`. Workers run in the namespace of the run, so `http://shop/` reaches its Service `shop`.
                                          maxLength: 2048
                                          minLength: 1
                                          type: string
                                        weight:
                                          description: Frequency of the request in relation to the others. Defaults to 1.
                                          maximum: 1000000.0
                                          minimum: 1.0
                                          nullable: true
                                          type: integer
                                      required:
                                      - name
                                      - url
                                      type: object
                                    maxItems: 32
                                    minItems: 1
                                    type: array
                                  timeout:
                                    description: Maximum time from the planned start of a request to the end of its response. Defaults to 10s.
                                    maxLength: 32
                                    nullable: true
                                    type: string
                                  tls:
                                    description: Certificates for URLs with the scheme `https`.
                                    nullable: true
                                    properties:
                                      caBundle:
                                        description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                                        maxLength: 65536
                                        nullable: true
                                        type: string
                                      caBundleFrom:
                                        description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                                        nullable: true
                                        properties:
                                          configMapKeyRef:
                                            description: Key of a ConfigMap.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                          secretKeyRef:
                                            description: Key of a Secret.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                        type: object
                                      clientCertificate:
                                        description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                                        nullable: true
                                        properties:
                                          secretName:
                                            description: Name of the Secret.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - secretName
                                        type: object
                                      insecureSkipVerify:
                                        description: Whether to accept any certificate of the server, such as a self-signed one.
                                        type: boolean
                                      serverName:
                                        description: Name that the certificate of the server must have. Defaults to the host of the URL.
                                        maxLength: 253
                                        minLength: 1
                                        nullable: true
                                        type: string
                                    type: object
                                  variables:
                                    description: Values that change with each request. URLs and bodies contain them as `$(NAME)`.
                                    items:
                                      description: Value that changes with each request. Exactly one of `counter`, `random`, `values` and `uuid` is set.
                                      properties:
                                        counter:
                                          description: First value of a counter over all requests and workers of the load.
                                          format: int64
                                          nullable: true
                                          type: integer
                                        name:
                                          description: Name of the variable.
                                          maxLength: 63
                                          minLength: 1
                                          pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                          type: string
                                        random:
                                          description: Range of random whole numbers.
                                          nullable: true
                                          properties:
                                            max:
                                              description: Largest number.
                                              format: int64
                                              type: integer
                                            min:
                                              description: Smallest number.
                                              format: int64
                                              type: integer
                                          required:
                                          - max
                                          - min
                                          type: object
                                        uuid:
                                          description: Whether the value is a random UUID.
                                          type: boolean
                                        values:
                                          description: Strings of which each request gets a random one. They are escaped in a URL, and inserted as they are in a body.
                                          items:
                                            maxLength: 32768
                                            type: string
                                          maxItems: 1000
                                          type: array
                                      required:
                                      - name
                                      type: object
                                    maxItems: 16
                                    type: array
                                  writes:
                                    description: Writes that are read back, in addition to `rate`.
                                    nullable: true
                                    properties:
                                      limit:
                                        description: Maximum number of writes. Defaults to 10,000.
                                        maximum: 1000000.0
                                        minimum: 1.0
                                        nullable: true
                                        type: integer
                                      perMinute:
                                        description: Number of writes per minute. Defaults to 180.
                                        maximum: 600.0
                                        minimum: 1.0
                                        nullable: true
                                        type: integer
                                      requests:
                                        description: Requests that create an item. They take turns.
                                        items:
                                          description: Request that creates an item, and the paths of that item.
                                          properties:
                                            body:
                                              description: Body in which `{token}` stands for the unique string.
                                              maxLength: 65536
                                              minLength: 1
                                              type: string
                                            delete:
                                              description: Whether a `DELETE` of `readPath` removes the item afterward. Defaults to true.
                                              nullable: true
                                              type: boolean
                                            listPath:
                                              description: Path of the list in which duplicates show.
                                              maxLength: 2048
                                              minLength: 1
                                              nullable: true
                                              type: string
                                            name:
                                              description: Name of the request.
                                              type: string
                                            readPath:
                                              description: Path that returns the item, with `{id}` for its ID.
                                              maxLength: 2048
                                              minLength: 1
                                              type: string
                                            until:
                                              description: Text that the read must contain in the end, such as `"status":"done"`. It makes each write a job. Whitespace doesn't count.
                                              maxLength: 256
                                              minLength: 1
                                              nullable: true
                                              type: string
                                            url:
                                              description: URL of a `POST`. If it has `{token}`, the method is `PUT`.
                                              maxLength: 2048
                                              minLength: 1
                                              type: string
                                          required:
                                          - body
                                          - name
                                          - readPath
                                          - url
                                          type: object
                                        maxItems: 8
                                        minItems: 1
                                        type: array
                                    required:
                                    - requests
                                    type: object
                                required:
                                - requests
                                type: object
                              k6:
                                description: Script for k6. It determines the rate, and its thresholds become checks of the run.
                                nullable: true
                                properties:
                                  args:
                                    description: Further arguments for the program.
                                    items:
                                      maxLength: 4096
                                      type: string
                                    maxItems: 64
                                    type: array
                                  ignoredThresholds:
                                    description: Metrics whose thresholds don't become checks, written as in the script.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 64
                                    type: array
                                  image:
                                    description: Image that has the program in its `PATH`.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  path:
                                    description: Path of the script in the image.
                                    maxLength: 1024
                                    minLength: 1
                                    nullable: true
                                    type: string
                                  script:
                                    description: Source code of the script. The operator evaluates no expressions in it; pass values in `env`.
                                    minLength: 1
                                    nullable: true
                                    type: string
                                  scriptFrom:
                                    description: ConfigMap or Secret with the script. Its other keys are files in the same directory, which the script can import.
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        description: Key of a ConfigMap.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        description: Key of a Secret.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                required:
                                - image
                                type: object
                              locust:
                                description: Script for Locust.
                                nullable: true
                                properties:
                                  args:
                                    description: Further arguments for the program.
                                    items:
                                      maxLength: 4096
                                      type: string
                                    maxItems: 64
                                    type: array
                                  host:
                                    description: URL to which the paths of the script are relative. Defaults to the `host` in the script.
                                    maxLength: 2048
                                    minLength: 1
                                    nullable: true
                                    type: string
                                  image:
                                    description: Image that has the program in its `PATH`.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  path:
                                    description: Path of the script in the image.
                                    maxLength: 1024
                                    minLength: 1
                                    nullable: true
                                    type: string
                                  script:
                                    description: Source code of the script. The operator evaluates no expressions in it; pass values in `env`.
                                    minLength: 1
                                    nullable: true
                                    type: string
                                  scriptFrom:
                                    description: ConfigMap or Secret with the script. Its other keys are files in the same directory, which the script can import.
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        description: Key of a ConfigMap.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        description: Key of a Secret.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                  shareShape:
                                    description: Whether the workers divide the users of a `LoadTestShape`, and a step ends with the shape. Otherwise, each worker starts all of them.
                                    type: boolean
                                  spawnRate:
                                    description: Number of users that start per second. Defaults to `users`.
                                    maximum: 1000000.0
                                    minimum: 1.0
                                    nullable: true
                                    type: integer
                                  users:
                                    description: Number of users of all workers together.
                                    maximum: 1000000.0
                                    minimum: 1.0
                                    type: integer
                                required:
                                - image
                                - users
                                type: object
                              minShare:
                                description: Share of the requested load that the workers must send for the run to succeed, as a percentage. Defaults to `99%`.
                                maxLength: 12
                                nullable: true
                                pattern: ^[0-9]+(\.[0-9]+)?%$
                                type: string
                              rate:
                                description: Number of requests per second that all workers together send with `http`, `grpc` or `tcp`. With `stages`, the rate at the start, which defaults to 0.
                                maximum: 10000000.0
                                minimum: 0.0
                                nullable: true
                                type: integer
                              resources:
                                description: 'Resource requests and limits of each worker. They replace the defaults: requests of 100m CPU and 32Mi, and limits of 1 CPU and 256Mi. Scripts request 128Mi, and have limits of 2 CPUs and 1Gi.'
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              stages:
                                description: Changes of `rate`, in order. The rate of the last stage continues until the load ends.
                                items:
                                  description: Even change of the rate.
                                  properties:
                                    duration:
                                      description: Duration of the stage. With 0s, the rate changes at once.
                                      maxLength: 32
                                      type: string
                                    rate:
                                      description: Number of requests per second at the end of the stage.
                                      maximum: 10000000.0
                                      minimum: 0.0
                                      type: integer
                                  required:
                                  - duration
                                  - rate
                                  type: object
                                maxItems: 32
                                type: array
                              stopAtFailureRate:
                                description: Share of failed requests within ten seconds at which the load stops and fails, such as `50%`. If unset, failures don't stop it.
                                maxLength: 12
                                nullable: true
                                pattern: ^[0-9]+(\.[0-9]+)?%$
                                type: string
                              tcp:
                                description: Requests for the built-in generator that connect, send bytes and expect a reply.
                                nullable: true
                                properties:
                                  address:
                                    description: Host and port of the server, such as `cache:6379`.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  encoding:
                                    description: Form in which bytes are written.
                                    enum:
                                    - Text
                                    - Hex
                                    nullable: true
                                    type: string
                                  maxInFlight:
                                    description: Maximum number of concurrent connections from one worker. Defaults to 1,000.
                                    maximum: 100000.0
                                    minimum: 1.0
                                    nullable: true
                                    type: integer
                                  requests:
                                    description: Requests to send, each as often as its weight says.
                                    items:
                                      description: Request over a new connection.
                                      properties:
                                        expect:
                                          description: Bytes that the reply must contain, such as `+PONG`. If unset, the request succeeds without a reply, even if the server hangs.
                                          maxLength: 4096
                                          minLength: 1
                                          nullable: true
                                          type: string
                                        name:
                                          description: Name of the request. Checks read its results as `loads.LOAD.requests.NAME`.
                                          maxLength: 40
                                          minLength: 1
                                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                          type: string
                                        send:
                                          description: Bytes to send, such as `"PING\r\n"` in double quotes.
                                          maxLength: 65536
                                          nullable: true
                                          type: string
                                        weight:
                                          description: Frequency of the request in relation to the others. Defaults to 1.
                                          maximum: 1000000.0
                                          minimum: 1.0
                                          nullable: true
                                          type: integer
                                      required:
                                      - name
                                      type: object
                                    maxItems: 32
                                    minItems: 1
                                    type: array
                                  timeout:
                                    description: Maximum time from the planned start of a request to its reply. Defaults to 10s.
                                    maxLength: 32
                                    nullable: true
                                    type: string
                                  tls:
                                    description: Certificates. If unset, the connections don't use TLS; `{}` trusts the public authorities.
                                    nullable: true
                                    properties:
                                      caBundle:
                                        description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                                        maxLength: 65536
                                        nullable: true
                                        type: string
                                      caBundleFrom:
                                        description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                                        nullable: true
                                        properties:
                                          configMapKeyRef:
                                            description: Key of a ConfigMap.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                          secretKeyRef:
                                            description: Key of a Secret.
                                            nullable: true
                                            properties:
                                              key:
                                                description: Key of the value.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                              name:
                                                description: Name of the object.
                                                maxLength: 253
                                                minLength: 1
                                                type: string
                                            required:
                                            - key
                                            - name
                                            type: object
                                        type: object
                                      clientCertificate:
                                        description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                                        nullable: true
                                        properties:
                                          secretName:
                                            description: Name of the Secret.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - secretName
                                        type: object
                                      insecureSkipVerify:
                                        description: Whether to accept any certificate of the server, such as a self-signed one.
                                        type: boolean
                                      serverName:
                                        description: Name that the certificate of the server must have. Defaults to the host of the URL.
                                        maxLength: 253
                                        minLength: 1
                                        nullable: true
                                        type: string
                                    type: object
                                  variables:
                                    description: Values that change with each request. `send` contains them as `$(NAME)`. Only for `Text`.
                                    items:
                                      description: Value that changes with each request. Exactly one of `counter`, `random`, `values` and `uuid` is set.
                                      properties:
                                        counter:
                                          description: First value of a counter over all requests and workers of the load.
                                          format: int64
                                          nullable: true
                                          type: integer
                                        name:
                                          description: Name of the variable.
                                          maxLength: 63
                                          minLength: 1
                                          pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                          type: string
                                        random:
                                          description: Range of random whole numbers.
                                          nullable: true
                                          properties:
                                            max:
                                              description: Largest number.
                                              format: int64
                                              type: integer
                                            min:
                                              description: Smallest number.
                                              format: int64
                                              type: integer
                                          required:
                                          - max
                                          - min
                                          type: object
                                        uuid:
                                          description: Whether the value is a random UUID.
                                          type: boolean
                                        values:
                                          description: Strings of which each request gets a random one. They are escaped in a URL, and inserted as they are in a body.
                                          items:
                                            maxLength: 32768
                                            type: string
                                          maxItems: 1000
                                          type: array
                                      required:
                                      - name
                                      type: object
                                    maxItems: 16
                                    type: array
                                required:
                                - address
                                - requests
                                type: object
                              template:
                                description: Pod template of the workers with `metadata` and `spec`, for fields such as `nodeSelector` and `imagePullSecrets`.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              warmUp:
                                description: Time at the start of the load whose requests don't count. The first cycle, or the next step, waits for its end. Defaults to 0s.
                                maxLength: 32
                                nullable: true
                                type: string
                              workers:
                                description: Number of pods that share the load. Defaults to 1.
                                maximum: 256.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                            type: object
                          name:
                            description: Name of the step. It must be unique within the phase.
                            maxLength: 40
                            minLength: 1
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          outputs:
                            description: Values that the step returns from its object or response. Pods write them to `outputsFile` instead.
                            items:
                              description: Value that a step returns.
                              properties:
                                name:
                                  description: Name of the output. Later expressions read its value as `steps.STEP.outputs.NAME`.
                                  maxLength: 63
                                  minLength: 1
                                  pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                  type: string
                                value:
                                  description: CEL expression for the value, which must be a number, a boolean or a string. It can read `object`, the object of the step, or in an `http` step `response`.
                                  maxLength: 4096
                                  minLength: 1
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            maxItems: 16
                            type: array
                            x-kubernetes-list-map-keys:
                            - name
                            x-kubernetes-list-type: map
                          parallel:
                            description: Steps that start together, up to 16. The next step starts after all of them have finished. For the fields of a step, see `kubectl explain soakrun.spec.phases.steps`.
                            items:
                              properties:
                                apply:
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    deleteAfter:
                                      default: Run
                                      enum:
                                      - Phase
                                      - Cycle
                                      - Run
                                      - Never
                                      type: string
                                    force:
                                      type: boolean
                                    manifest:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                  required:
                                  - manifest
                                  type: object
                                assert:
                                  nullable: true
                                  properties:
                                    conditions:
                                      items:
                                        properties:
                                          expression:
                                            maxLength: 4096
                                            minLength: 1
                                            type: string
                                          message:
                                            maxLength: 1024
                                            minLength: 1
                                            nullable: true
                                            type: string
                                        required:
                                        - expression
                                        type: object
                                      maxItems: 16
                                      minItems: 1
                                      type: array
                                  required:
                                  - conditions
                                  type: object
                                continueOnFailure:
                                  type: boolean
                                delete:
                                  anyOf:
                                  - required:
                                    - objectRef
                                  - required:
                                    - resource
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    ignoreNotFound:
                                      default: true
                                      type: boolean
                                    objectRef:
                                      properties:
                                        apiVersion:
                                          maxLength: 317
                                          minLength: 1
                                          type: string
                                        kind:
                                          maxLength: 63
                                          minLength: 1
                                          type: string
                                        name:
                                          maxLength: 1024
                                          minLength: 1
                                          type: string
                                        namespace:
                                          maxLength: 1024
                                          nullable: true
                                          type: string
                                      required:
                                      - apiVersion
                                      - kind
                                      - name
                                      type: object
                                    resource:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    wait:
                                      default: true
                                      type: boolean
                                  type: object
                                http:
                                  nullable: true
                                  properties:
                                    auth:
                                      nullable: true
                                      properties:
                                        basic:
                                          nullable: true
                                          properties:
                                            secretName:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - secretName
                                          type: object
                                        bearerToken:
                                          nullable: true
                                          properties:
                                            configMapKeyRef:
                                              nullable: true
                                              properties:
                                                key:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                            secretKeyRef:
                                              nullable: true
                                              properties:
                                                key:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                          type: object
                                      type: object
                                    body:
                                      maxLength: 65536
                                      nullable: true
                                      type: string
                                    caBundle:
                                      maxLength: 65536
                                      nullable: true
                                      type: string
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    expect:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    headers:
                                      items:
                                        properties:
                                          name:
                                            maxLength: 256
                                            minLength: 1
                                            type: string
                                          value:
                                            maxLength: 4096
                                            nullable: true
                                            type: string
                                          valueFrom:
                                            nullable: true
                                            properties:
                                              configMapKeyRef:
                                                nullable: true
                                                properties:
                                                  key:
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                              secretKeyRef:
                                                nullable: true
                                                properties:
                                                  key:
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                  name:
                                                    maxLength: 253
                                                    minLength: 1
                                                    type: string
                                                required:
                                                - key
                                                - name
                                                type: object
                                            type: object
                                        required:
                                        - name
                                        type: object
                                      maxItems: 32
                                      type: array
                                      x-kubernetes-list-map-keys:
                                      - name
                                      x-kubernetes-list-type: map
                                    method:
                                      nullable: true
                                      pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE)$
                                      type: string
                                    service:
                                      nullable: true
                                      properties:
                                        name:
                                          maxLength: 1024
                                          minLength: 1
                                          type: string
                                        namespace:
                                          maxLength: 1024
                                          nullable: true
                                          type: string
                                        path:
                                          maxLength: 2048
                                          nullable: true
                                          type: string
                                        port:
                                          maxLength: 1024
                                          minimum: 0.0
                                          x-kubernetes-int-or-string: true
                                        scheme:
                                          enum:
                                          - HTTP
                                          - HTTPS
                                          type: string
                                      required:
                                      - name
                                      - port
                                      type: object
                                    successCondition:
                                      maxLength: 4096
                                      minLength: 1
                                      nullable: true
                                      type: string
                                    tls:
                                      nullable: true
                                      properties:
                                        caBundle:
                                          maxLength: 65536
                                          nullable: true
                                          type: string
                                        caBundleFrom:
                                          nullable: true
                                          properties:
                                            configMapKeyRef:
                                              nullable: true
                                              properties:
                                                key:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                            secretKeyRef:
                                              nullable: true
                                              properties:
                                                key:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                                name:
                                                  maxLength: 253
                                                  minLength: 1
                                                  type: string
                                              required:
                                              - key
                                              - name
                                              type: object
                                          type: object
                                        clientCertificate:
                                          nullable: true
                                          properties:
                                            secretName:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - secretName
                                          type: object
                                        insecureSkipVerify:
                                          type: boolean
                                        serverName:
                                          maxLength: 253
                                          minLength: 1
                                          nullable: true
                                          type: string
                                      type: object
                                    url:
                                      maxLength: 2048
                                      minLength: 1
                                      nullable: true
                                      type: string
                                  type: object
                                inject:
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    template:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                  required:
                                  - template
                                  type: object
                                job:
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    metadata:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    spec:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                  required:
                                  - spec
                                  type: object
                                jobTemplate:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                list:
                                  nullable: true
                                  properties:
                                    apiVersion:
                                      maxLength: 317
                                      minLength: 1
                                      type: string
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    kind:
                                      maxLength: 63
                                      minLength: 1
                                      type: string
                                    limit:
                                      default: 16
                                      maximum: 64.0
                                      minimum: 1.0
                                      type: integer
                                    namespace:
                                      maxLength: 1024
                                      nullable: true
                                      type: string
                                    selector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 1024
                                                type: string
                                              operator:
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 1024
                                                  type: string
                                                maxItems: 32
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 32
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 1024
                                            type: string
                                          maxProperties: 32
                                          type: object
                                      type: object
                                  required:
                                  - apiVersion
                                  - kind
                                  type: object
                                load:
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                name:
                                  maxLength: 40
                                  minLength: 1
                                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                  type: string
                                outputs:
                                  items:
                                    properties:
                                      name:
                                        maxLength: 63
                                        minLength: 1
                                        pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                        type: string
                                      value:
                                        maxLength: 4096
                                        minLength: 1
                                        type: string
                                    required:
                                    - name
                                    - value
                                    type: object
                                  maxItems: 16
                                  type: array
                                  x-kubernetes-list-map-keys:
                                  - name
                                  x-kubernetes-list-type: map
                                patch:
                                  anyOf:
                                  - required:
                                    - objectRef
                                  - required:
                                    - resource
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    objectRef:
                                      properties:
                                        apiVersion:
                                          maxLength: 317
                                          minLength: 1
                                          type: string
                                        kind:
                                          maxLength: 63
                                          minLength: 1
                                          type: string
                                        name:
                                          maxLength: 1024
                                          minLength: 1
                                          type: string
                                        namespace:
                                          maxLength: 1024
                                          nullable: true
                                          type: string
                                      required:
                                      - apiVersion
                                      - kind
                                      - name
                                      type: object
                                    patch:
                                      x-kubernetes-preserve-unknown-fields: true
                                    resource:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    subresource:
                                      maxLength: 63
                                      nullable: true
                                      type: string
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    type:
                                      default: Merge
                                      enum:
                                      - Merge
                                      - JSON
                                      - Strategic
                                      - Json
                                      type: string
                                  required:
                                  - patch
                                  type: object
                                pendingTimeout:
                                  maxLength: 32
                                  nullable: true
                                  type: string
                                pod:
                                  nullable: true
                                  properties:
                                    acceptedExitCodes:
                                      items:
                                        format: int32
                                        maximum: 127.0
                                        minimum: 1.0
                                        type: integer
                                      maxItems: 16
                                      type: array
                                    args:
                                      items:
                                        maxLength: 32768
                                        type: string
                                      maxItems: 256
                                      type: array
                                    artifacts:
                                      nullable: true
                                      properties:
                                        directory:
                                          maxLength: 512
                                          nullable: true
                                          type: string
                                        maxBytes:
                                          maximum: 33554432.0
                                          minimum: 1.0
                                          nullable: true
                                          type: integer
                                        paths:
                                          items:
                                            maxLength: 256
                                            minLength: 1
                                            type: string
                                          maxItems: 16
                                          type: array
                                      type: object
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    command:
                                      items:
                                        maxLength: 32768
                                        type: string
                                      maxItems: 64
                                      type: array
                                    env:
                                      items:
                                        type: object
                                        x-kubernetes-preserve-unknown-fields: true
                                      maxItems: 128
                                      type: array
                                    files:
                                      additionalProperties:
                                        type: string
                                      maxProperties: 16
                                      type: object
                                    image:
                                      maxLength: 1024
                                      nullable: true
                                      type: string
                                    outputsFile:
                                      maxLength: 512
                                      nullable: true
                                      type: string
                                    resources:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    resultsFile:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    template:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                  type: object
                                resource:
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    deleteAfter:
                                      default: Run
                                      enum:
                                      - Phase
                                      - Cycle
                                      - Run
                                      - Never
                                      type: string
                                    failureCondition:
                                      maxLength: 4096
                                      minLength: 1
                                      nullable: true
                                      type: string
                                    manifest:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    successCondition:
                                      maxLength: 4096
                                      minLength: 1
                                      type: string
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                  required:
                                  - manifest
                                  - successCondition
                                  type: object
                                retry:
                                  nullable: true
                                  properties:
                                    backoff:
                                      maxLength: 32
                                      nullable: true
                                      type: string
                                    limit:
                                      maximum: 100.0
                                      minimum: 1.0
                                      type: integer
                                    when:
                                      maxLength: 4096
                                      minLength: 1
                                      nullable: true
                                      type: string
                                  required:
                                  - limit
                                  type: object
                                scale:
                                  anyOf:
                                  - required:
                                    - objectRef
                                  - required:
                                    - resource
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    objectRef:
                                      properties:
                                        apiVersion:
                                          maxLength: 317
                                          minLength: 1
                                          type: string
                                        kind:
                                          maxLength: 63
                                          minLength: 1
                                          type: string
                                        name:
                                          maxLength: 1024
                                          minLength: 1
                                          type: string
                                        namespace:
                                          maxLength: 1024
                                          nullable: true
                                          type: string
                                      required:
                                      - apiVersion
                                      - kind
                                      - name
                                      type: object
                                    replicas:
                                      maxLength: 1024
                                      minimum: 0.0
                                      x-kubernetes-int-or-string: true
                                    resource:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    wait:
                                      default: true
                                      type: boolean
                                  required:
                                  - replicas
                                  type: object
                                sleep:
                                  nullable: true
                                  properties:
                                    duration:
                                      maxLength: 32
                                      type: string
                                    pauseLoads:
                                      type: boolean
                                    until:
                                      maxLength: 4096
                                      minLength: 1
                                      nullable: true
                                      type: string
                                  required:
                                  - duration
                                  type: object
                                timeout:
                                  maxLength: 32
                                  nullable: true
                                  type: string
                                wait:
                                  allOf:
                                  - anyOf:
                                    - required:
                                      - successCondition
                                    - required:
                                      - until
                                  anyOf:
                                  - required:
                                    - objectRef
                                  - required:
                                    - resource
                                  nullable: true
                                  properties:
                                    cluster:
                                      maxLength: 40
                                      nullable: true
                                      type: string
                                    failWhen:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    failureCondition:
                                      maxLength: 4096
                                      minLength: 1
                                      nullable: true
                                      type: string
                                    objectRef:
                                      properties:
                                        apiVersion:
                                          maxLength: 317
                                          minLength: 1
                                          type: string
                                        kind:
                                          maxLength: 63
                                          minLength: 1
                                          type: string
                                        name:
                                          maxLength: 1024
                                          minLength: 1
                                          type: string
                                        namespace:
                                          maxLength: 1024
                                          nullable: true
                                          type: string
                                      required:
                                      - apiVersion
                                      - kind
                                      - name
                                      type: object
                                    resource:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    successCondition:
                                      maxLength: 4096
                                      minLength: 1
                                      type: string
                                    target:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                    until:
                                      type: string
                                      x-kubernetes-preserve-unknown-fields: true
                                  type: object
                                when:
                                  maxLength: 4096
                                  minLength: 1
                                  nullable: true
                                  type: string
                              required:
                              - name
                              type: object
                            maxItems: 16
                            minItems: 1
                            type: array
                            x-kubernetes-list-map-keys:
                            - name
                            x-kubernetes-list-type: map
                          patch:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            description: Patch to apply to an existing object.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              objectRef:
                                description: Object to patch.
                                properties:
                                  apiVersion:
                                    description: API version of the object, such as `apps/v1`.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    description: Kind of the object, such as `StatefulSet`.
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    description: Namespace of the object. Defaults to the namespace of the run or injection.
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              patch:
                                description: Patch to apply. For the type `JSON`, this is a list of operations, otherwise an object. To remove a field, use the type `JSON`, because `kubectl apply` drops null values unless you add `--server-side`.
                                x-kubernetes-preserve-unknown-fields: true
                              resource:
                                description: 'Removed: use objectRef.'
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              subresource:
                                description: Subresource to patch, such as `status`. Defaults to the object itself.
                                maxLength: 63
                                nullable: true
                                type: string
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              type:
                                default: Merge
                                description: 'Type of the patch: `Merge` (JSON merge patch, default), `JSON` (JSON patch) or `Strategic` (strategic merge patch, only for built-in kinds).'
                                enum:
                                - Merge
                                - JSON
                                - Strategic
                                - Json
                                type: string
                            required:
                            - patch
                            type: object
                          pendingTimeout:
                            description: Maximum time for the pods of a `pod` or `load` step to start, including image pulls and init containers, and for a background step to become ready. For all kinds of steps, also the maximum time to wait for a quota. Defaults to 5m.
                            maxLength: 32
                            nullable: true
                            type: string
                          pod:
                            description: Pod to run. The exit code of its first container determines whether the step succeeds.
                            nullable: true
                            properties:
                              acceptedExitCodes:
                                description: Exit codes other than 0 with which the step succeeds, from 1 to 127. For example, k6 exits with 99 if it misses its own thresholds.
                                items:
                                  format: int32
                                  maximum: 127.0
                                  minimum: 1.0
                                  type: integer
                                maxItems: 16
                                type: array
                              args:
                                description: Arguments for the entrypoint.
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 256
                                type: array
                              artifacts:
                                description: Files of the container to store in the object store. Requires `results.objectStore`.
                                nullable: true
                                properties:
                                  directory:
                                    description: Directory in the first container whose files are stored. The path is also in `SOAK_ARTIFACTS`. Defaults to `/soak/artifacts`.
                                    maxLength: 512
                                    nullable: true
                                    type: string
                                  maxBytes:
                                    description: Maximum total size of the files in bytes, up to 33554432 (32 MiB). Defaults to 5242880 (5 MiB). After compression, at most 5 MiB are stored.
                                    maximum: 33554432.0
                                    minimum: 1.0
                                    nullable: true
                                    type: integer
                                  paths:
                                    description: Patterns for the files to store, such as `*.json` or `screens/**`. `*` and `?` match characters of one name, `**` matches any number of directories. Defaults to all files.
                                    items:
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    maxItems: 16
                                    type: array
                                type: object
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              command:
                                description: Entrypoint of the container. Defaults to the entrypoint of the image.
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 64
                                type: array
                              env:
                                description: Environment variables of the container, each with `name` and `value` or `valueFrom`.
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 128
                                type: array
                              files:
                                additionalProperties:
                                  type: string
                                description: Text files by name, which are mounted at `/soak/files`. They are read-only and executable, and can have 200,000 bytes in total.
                                maxProperties: 16
                                type: object
                              image:
                                description: Image of the container. Required, unless the first container in `template` has an image.
                                maxLength: 1024
                                nullable: true
                                type: string
                              outputsFile:
                                description: 'File in the container with the outputs of the step: a JSON object or `NAME=VALUE` lines, up to 4,096 bytes. Defaults to `/dev/termination-log`.'
                                maxLength: 512
                                nullable: true
                                type: string
                              resources:
                                description: Resource requests and limits of the container.
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              resultsFile:
                                description: 'Removed: use outputsFile.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              template:
                                description: Pod template with `metadata` and `spec`, for all other fields of a pod. Its first container is merged with the step's container and must not replace the step's `image`, `command` or `args`.
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                          readyCondition:
                            description: CEL condition on `object`, the object of this background step. The next step starts when it is true, or by default when the object exists and, for a Job, a pod is ready. Only for the kinds `job`, `resource` and `inject`. For a `pod` step, set the readiness probe of its first container instead. `pendingTimeout` limits the wait.
                            maxLength: 4096
                            minLength: 1
                            nullable: true
                            type: string
                          resource:
                            description: Object of any kind to create. The step waits until the object meets its success or failure condition.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              deleteAfter:
                                default: Run
                                description: 'Scope after which the object is deleted: `Phase`, `Cycle` or `Run` (default). `Never` keeps the object, unless the operator stops the step.'
                                enum:
                                - Phase
                                - Cycle
                                - Run
                                - Never
                                type: string
                              failureCondition:
                                description: CEL condition on `object` under which the step fails.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              manifest:
                                description: Manifest of the object. Without `metadata.name`, each attempt generates a name.
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              successCondition:
                                description: CEL condition on `object` under which the step succeeds.
                                maxLength: 4096
                                minLength: 1
                                type: string
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - manifest
                            - successCondition
                            type: object
                          retry:
                            description: Policy for repeating the step if it fails. Without it, the phase fails.
                            nullable: true
                            properties:
                              backoff:
                                description: Delay before the first retry. It doubles with each further retry, up to 5m. Defaults to 1s.
                                maxLength: 32
                                nullable: true
                                type: string
                              limit:
                                description: Maximum number of retries after the first attempt, from 1 to 100.
                                maximum: 100.0
                                minimum: 1.0
                                type: integer
                              when:
                                description: CEL condition on `failure`, which has `reason`, `message`, `transient`, `exitCode` and `class`. A retry starts only if it is true. If unset, each failure is retried.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - limit
                            type: object
                          scale:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            description: Number of replicas to set on an object.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              objectRef:
                                description: Object to scale. Its kind must have a scale subresource, as a `Deployment` has.
                                properties:
                                  apiVersion:
                                    description: API version of the object, such as `apps/v1`.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    description: Kind of the object, such as `StatefulSet`.
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    description: Namespace of the object. Defaults to the namespace of the run or injection.
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              replicas:
                                description: Number of replicas, or an expression such as `${params.replicas}`.
                                maxLength: 1024
                                minimum: 0.0
                                x-kubernetes-int-or-string: true
                              resource:
                                description: 'Removed: use objectRef.'
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              wait:
                                default: true
                                description: Whether to wait until all replicas are ready. The step doesn't wait for pods that are terminating. Defaults to `true`.
                                type: boolean
                            required:
                            - replicas
                            type: object
                          sleep:
                            description: Time to wait.
                            nullable: true
                            properties:
                              duration:
                                description: Time to wait, such as `30s`.
                                maxLength: 32
                                type: string
                              pauseLoads:
                                description: Whether the loads pause during the step, so that `podLeaks` monitors can find a container that spins. While a container stays busy, the step lasts up to a minute.
                                type: boolean
                              until:
                                description: CEL condition that ends the wait earlier, such as `monitors.pods.suspects == 0`. It has the variables of `when`, and `elapsedSeconds` since the start of the cycle, the setup or the cleanup.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - duration
                            type: object
                          timeout:
                            description: Maximum duration of a step attempt. For a `pod` step, it starts when the pod is running. Defaults to 30m, or to the time that a `sleep`, `load` or `inject` step needs. A `pod`, `job`, `load`, `resource` or `inject` step in the background runs until its phase ends.
                            maxLength: 32
                            nullable: true
                            type: string
                          wait:
                            allOf:
                            - anyOf:
                              - required:
                                - successCondition
                              - required:
                                - until
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            description: Condition on an object to wait for.
                            nullable: true
                            properties:
                              cluster:
                                description: Role or cluster on which the step acts. Defaults to the operator's cluster.
                                maxLength: 40
                                nullable: true
                                type: string
                              failWhen:
                                description: 'Removed: use failureCondition.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              failureCondition:
                                description: CEL condition on `object` under which the step fails immediately.
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              objectRef:
                                description: Object on which the conditions are evaluated.
                                properties:
                                  apiVersion:
                                    description: API version of the object, such as `apps/v1`.
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    description: Kind of the object, such as `StatefulSet`.
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    description: Namespace of the object. Defaults to the namespace of the run or injection.
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              resource:
                                description: 'Removed: use objectRef.'
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              successCondition:
                                description: CEL condition on `object` under which the step succeeds, such as `ready(object)`. `object` is null if the object doesn't exist, so `object == null` waits for its deletion.
                                maxLength: 4096
                                minLength: 1
                                type: string
                              target:
                                description: 'Removed: use cluster.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              until:
                                description: 'Removed: use successCondition.'
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                          when:
                            description: CEL condition under which the step runs. If it is false when the step would start, the step is skipped. It can also read the samples of monitors as `monitors.NAME`.
                            maxLength: 4096
                            minLength: 1
                            nullable: true
                            type: string
                        required:
                        - name
                        type: object
                      maxItems: 32
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    timeout:
                      description: Maximum duration of an attempt of the phase, including retries of its steps. If unset, only the timeout of the cycle applies.
                      maxLength: 32
                      nullable: true
                      type: string
                    when:
                      description: CEL condition under which the phase runs. If it is false when the phase would start, all of its steps are skipped.
                      maxLength: 4096
                      minLength: 1
                      nullable: true
                      type: string
                  required:
                  - name
                  - steps
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              rerun:
                description: 'Removed: use rerunToken.'
                type: string
                x-kubernetes-preserve-unknown-fields: true
              rerunToken:
                description: Any string of up to 63 characters. Changing it starts a new run attempt with the current spec. If the run is active, it is aborted first.
                maxLength: 63
                nullable: true
                type: string
              results:
                description: Storage of records, logs and artifacts.
                properties:
                  objectStore:
                    description: Object store for all records, complete logs and artifacts. If unset, records are stored in ConfigMaps, which are deleted together with the run.
                    nullable: true
                    properties:
                      endpoint:
                        description: URL of the server, for stores that are compatible with S3 or Azure. Requires `secretName`. Defaults to the public endpoint of the cloud.
                        maxLength: 512
                        nullable: true
                        pattern: ^https?://
                        type: string
                      maxBytesPerRun:
                        description: Maximum total size of the logs and artifacts of a run attempt in bytes. If they are larger after a cycle, the files of the oldest successful cycles are deleted first. Records are always kept. If unset, all files are kept.
                        maximum: 9007199254740991.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      maxPendingRecords:
                        description: Maximum number of records to keep in ConfigMaps while the store is unavailable, from 0 to 200. When it is reached, the run pauses. Defaults to 20.
                        maximum: 200.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                      maxWaiting:
                        description: 'Removed: use maxPendingRecords.'
                        type: integer
                        x-kubernetes-preserve-unknown-fields: true
                      region:
                        description: Region of an S3 bucket. Requires `secretName`. Defaults to `us-east-1`.
                        maxLength: 63
                        nullable: true
                        pattern: ^[-a-z0-9]+$
                        type: string
                      retention:
                        description: Limits for the results of finished runs in the namespace that use the same URL. If unset, all results are kept.
                        nullable: true
                        properties:
                          maxAge:
                            description: Maximum time since the end of a run. Older results are deleted.
                            maxLength: 32
                            nullable: true
                            type: string
                          maxBytes:
                            description: Maximum total size of the results in bytes. The oldest ones are deleted first.
                            maximum: 9007199254740991.0
                            minimum: 0.0
                            nullable: true
                            type: integer
                          maxRuns:
                            description: Maximum number of run attempts whose results are kept. The oldest ones are deleted first.
                            maximum: 100000.0
                            minimum: 1.0
                            nullable: true
                            type: integer
                        type: object
                      secretName:
                        description: Name of a Secret with the credentials, in the namespace of the run. The run's service account needs permission to read it. If unset, the operator uses its own cloud identity, if the administrator allows this for the URL.
                        maxLength: 253
                        nullable: true
                        type: string
                      url:
                        description: 'URL of the directory for results: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://ACCOUNT/CONTAINER/PREFIX`, or `file:///PREFIX` for the operator''s volume.'
                        maxLength: 512
                        pattern: ^((s3|gs)://[-._A-Za-z0-9]+|az://[-A-Za-z0-9]+/[^/?#]+|file://)(/[^?#]*)?$
                        type: string
                    required:
                    - url
                    type: object
                  retention:
                    default:
                      failed: 50
                      succeeded: 50
                    description: Number of cycle records to keep in ConfigMaps. Ignored if `objectStore` is set.
                    properties:
                      failed:
                        default: 50
                        description: 'Number of records of failed and inconclusive cycles to keep, from 0 to 200: the first failures and the latest cycles. Defaults to 50.'
                        maximum: 200.0
                        minimum: 0.0
                        type: integer
                      passed:
                        description: 'Removed: use succeeded.'
                        type: integer
                        x-kubernetes-preserve-unknown-fields: true
                      succeeded:
                        default: 50
                        description: Number of records of successful cycles to keep, from 0 to 200. The oldest ones are deleted first. Defaults to 50.
                        maximum: 200.0
                        minimum: 0.0
                        type: integer
                    type: object
                  store:
                    description: Removed.
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              resumeToken:
                description: Any string of up to 63 characters. Changing it continues a run that `holdOnFailure` has suspended, as `kubectl soak resume` does.
                maxLength: 63
                nullable: true
                type: string
              roleSwapPolicy:
                description: 'Policy for swapping the clusters of two roles: `Never` (default), `AfterSuccess` (after each successful cycle) or `AfterEveryCycle` (after each cycle that succeeds or fails).'
                enum:
                - Never
                - AfterSuccess
                - AfterEveryCycle
                type: string
              roles:
                additionalProperties:
                  maxLength: 40
                  minLength: 1
                  type: string
                description: 'Initial cluster of each role, such as `primary: hub-a`. Steps, injections and monitors can name a role instead of a cluster.'
                maxProperties: 16
                type: object
              seed:
                description: Seed for random choices. Runs with the same seed make the same choices. Defaults to a value derived from the run's UID.
                maximum: 9007199254740991.0
                minimum: 0.0
                nullable: true
                type: integer
              serviceAccountName:
                description: Name of the service account whose permissions the run uses, in the namespace of the run.
                maxLength: 253
                minLength: 1
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              setup:
                description: Steps to run before the first cycle. If one of them fails, no cycle starts and the run fails. For the fields of a step, see `kubectl explain soakrun.spec.phases.steps`.
                items:
                  properties:
                    apply:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        deleteAfter:
                          default: Run
                          enum:
                          - Phase
                          - Cycle
                          - Run
                          - Never
                          type: string
                        force:
                          type: boolean
                        manifest:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - manifest
                      type: object
                    assert:
                      nullable: true
                      properties:
                        conditions:
                          items:
                            properties:
                              expression:
                                maxLength: 4096
                                minLength: 1
                                type: string
                              message:
                                maxLength: 1024
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - expression
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                      required:
                      - conditions
                      type: object
                    background:
                      type: boolean
                    continueOnFailure:
                      type: boolean
                    delete:
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        ignoreNotFound:
                          default: true
                          type: boolean
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        wait:
                          default: true
                          type: boolean
                      type: object
                    failFast:
                      nullable: true
                      type: boolean
                    forEach:
                      nullable: true
                      properties:
                        items:
                          items:
                            maxLength: 1024
                            type: string
                          maxItems: 64
                          type: array
                        parameter:
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                        step:
                          maxLength: 40
                          minLength: 1
                          nullable: true
                          type: string
                      type: object
                    http:
                      nullable: true
                      properties:
                        auth:
                          nullable: true
                          properties:
                            basic:
                              nullable: true
                              properties:
                                secretName:
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            bearerToken:
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          type: object
                        body:
                          maxLength: 65536
                          nullable: true
                          type: string
                        caBundle:
                          maxLength: 65536
                          nullable: true
                          type: string
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        expect:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        headers:
                          items:
                            properties:
                              name:
                                maxLength: 256
                                minLength: 1
                                type: string
                              value:
                                maxLength: 4096
                                nullable: true
                                type: string
                              valueFrom:
                                nullable: true
                                properties:
                                  configMapKeyRef:
                                    nullable: true
                                    properties:
                                      key:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                  secretKeyRef:
                                    nullable: true
                                    properties:
                                      key:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      name:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - key
                                    - name
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                          maxItems: 32
                          type: array
                          x-kubernetes-list-map-keys:
                          - name
                          x-kubernetes-list-type: map
                        method:
                          nullable: true
                          pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE)$
                          type: string
                        service:
                          nullable: true
                          properties:
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                            path:
                              maxLength: 2048
                              nullable: true
                              type: string
                            port:
                              maxLength: 1024
                              minimum: 0.0
                              x-kubernetes-int-or-string: true
                            scheme:
                              enum:
                              - HTTP
                              - HTTPS
                              type: string
                          required:
                          - name
                          - port
                          type: object
                        successCondition:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        tls:
                          nullable: true
                          properties:
                            caBundle:
                              maxLength: 65536
                              nullable: true
                              type: string
                            caBundleFrom:
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  nullable: true
                                  properties:
                                    key:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                            clientCertificate:
                              nullable: true
                              properties:
                                secretName:
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                              required:
                              - secretName
                              type: object
                            insecureSkipVerify:
                              type: boolean
                            serverName:
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                        url:
                          maxLength: 2048
                          minLength: 1
                          nullable: true
                          type: string
                      type: object
                    inject:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        template:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - template
                      type: object
                    job:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        metadata:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        spec:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - spec
                      type: object
                    jobTemplate:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    list:
                      nullable: true
                      properties:
                        apiVersion:
                          maxLength: 317
                          minLength: 1
                          type: string
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        kind:
                          maxLength: 63
                          minLength: 1
                          type: string
                        limit:
                          default: 16
                          maximum: 64.0
                          minimum: 1.0
                          type: integer
                        namespace:
                          maxLength: 1024
                          nullable: true
                          type: string
                        selector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              maxProperties: 32
                              type: object
                          type: object
                      required:
                      - apiVersion
                      - kind
                      type: object
                    load:
                      nullable: true
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    name:
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    outputs:
                      items:
                        properties:
                          name:
                            maxLength: 63
                            minLength: 1
                            pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                            type: string
                          value:
                            maxLength: 4096
                            minLength: 1
                            type: string
                        required:
                        - name
                        - value
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    parallel:
                      items:
                        properties:
                          apply:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              deleteAfter:
                                default: Run
                                enum:
                                - Phase
                                - Cycle
                                - Run
                                - Never
                                type: string
                              force:
                                type: boolean
                              manifest:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - manifest
                            type: object
                          assert:
                            nullable: true
                            properties:
                              conditions:
                                items:
                                  properties:
                                    expression:
                                      maxLength: 4096
                                      minLength: 1
                                      type: string
                                    message:
                                      maxLength: 1024
                                      minLength: 1
                                      nullable: true
                                      type: string
                                  required:
                                  - expression
                                  type: object
                                maxItems: 16
                                minItems: 1
                                type: array
                            required:
                            - conditions
                            type: object
                          continueOnFailure:
                            type: boolean
                          delete:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              ignoreNotFound:
                                default: true
                                type: boolean
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              wait:
                                default: true
                                type: boolean
                            type: object
                          http:
                            nullable: true
                            properties:
                              auth:
                                nullable: true
                                properties:
                                  basic:
                                    nullable: true
                                    properties:
                                      secretName:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - secretName
                                    type: object
                                  bearerToken:
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                type: object
                              body:
                                maxLength: 65536
                                nullable: true
                                type: string
                              caBundle:
                                maxLength: 65536
                                nullable: true
                                type: string
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              expect:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              headers:
                                items:
                                  properties:
                                    name:
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    value:
                                      maxLength: 4096
                                      nullable: true
                                      type: string
                                    valueFrom:
                                      nullable: true
                                      properties:
                                        configMapKeyRef:
                                          nullable: true
                                          properties:
                                            key:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                        secretKeyRef:
                                          nullable: true
                                          properties:
                                            key:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                            name:
                                              maxLength: 253
                                              minLength: 1
                                              type: string
                                          required:
                                          - key
                                          - name
                                          type: object
                                      type: object
                                  required:
                                  - name
                                  type: object
                                maxItems: 32
                                type: array
                                x-kubernetes-list-map-keys:
                                - name
                                x-kubernetes-list-type: map
                              method:
                                nullable: true
                                pattern: ^(GET|HEAD|POST|PUT|PATCH|DELETE)$
                                type: string
                              service:
                                nullable: true
                                properties:
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                  path:
                                    maxLength: 2048
                                    nullable: true
                                    type: string
                                  port:
                                    maxLength: 1024
                                    minimum: 0.0
                                    x-kubernetes-int-or-string: true
                                  scheme:
                                    enum:
                                    - HTTP
                                    - HTTPS
                                    type: string
                                required:
                                - name
                                - port
                                type: object
                              successCondition:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              tls:
                                nullable: true
                                properties:
                                  caBundle:
                                    maxLength: 65536
                                    nullable: true
                                    type: string
                                  caBundleFrom:
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        nullable: true
                                        properties:
                                          key:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                  clientCertificate:
                                    nullable: true
                                    properties:
                                      secretName:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                    required:
                                    - secretName
                                    type: object
                                  insecureSkipVerify:
                                    type: boolean
                                  serverName:
                                    maxLength: 253
                                    minLength: 1
                                    nullable: true
                                    type: string
                                type: object
                              url:
                                maxLength: 2048
                                minLength: 1
                                nullable: true
                                type: string
                            type: object
                          inject:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              template:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - template
                            type: object
                          job:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              metadata:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              spec:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - spec
                            type: object
                          jobTemplate:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          list:
                            nullable: true
                            properties:
                              apiVersion:
                                maxLength: 317
                                minLength: 1
                                type: string
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              kind:
                                maxLength: 63
                                minLength: 1
                                type: string
                              limit:
                                default: 16
                                maximum: 64.0
                                minimum: 1.0
                                type: integer
                              namespace:
                                maxLength: 1024
                                nullable: true
                                type: string
                              selector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          maxLength: 1024
                                          type: string
                                        operator:
                                          enum:
                                          - In
                                          - NotIn
                                          - Exists
                                          - DoesNotExist
                                          type: string
                                        values:
                                          items:
                                            maxLength: 1024
                                            type: string
                                          maxItems: 32
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 32
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      maxLength: 1024
                                      type: string
                                    maxProperties: 32
                                    type: object
                                type: object
                            required:
                            - apiVersion
                            - kind
                            type: object
                          load:
                            nullable: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          name:
                            maxLength: 40
                            minLength: 1
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          outputs:
                            items:
                              properties:
                                name:
                                  maxLength: 63
                                  minLength: 1
                                  pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                                  type: string
                                value:
                                  maxLength: 4096
                                  minLength: 1
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            maxItems: 16
                            type: array
                            x-kubernetes-list-map-keys:
                            - name
                            x-kubernetes-list-type: map
                          patch:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              patch:
                                x-kubernetes-preserve-unknown-fields: true
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              subresource:
                                maxLength: 63
                                nullable: true
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              type:
                                default: Merge
                                enum:
                                - Merge
                                - JSON
                                - Strategic
                                - Json
                                type: string
                            required:
                            - patch
                            type: object
                          pendingTimeout:
                            maxLength: 32
                            nullable: true
                            type: string
                          pod:
                            nullable: true
                            properties:
                              acceptedExitCodes:
                                items:
                                  format: int32
                                  maximum: 127.0
                                  minimum: 1.0
                                  type: integer
                                maxItems: 16
                                type: array
                              args:
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 256
                                type: array
                              artifacts:
                                nullable: true
                                properties:
                                  directory:
                                    maxLength: 512
                                    nullable: true
                                    type: string
                                  maxBytes:
                                    maximum: 33554432.0
                                    minimum: 1.0
                                    nullable: true
                                    type: integer
                                  paths:
                                    items:
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    maxItems: 16
                                    type: array
                                type: object
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              command:
                                items:
                                  maxLength: 32768
                                  type: string
                                maxItems: 64
                                type: array
                              env:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 128
                                type: array
                              files:
                                additionalProperties:
                                  type: string
                                maxProperties: 16
                                type: object
                              image:
                                maxLength: 1024
                                nullable: true
                                type: string
                              outputsFile:
                                maxLength: 512
                                nullable: true
                                type: string
                              resources:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              resultsFile:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              template:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                          resource:
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              deleteAfter:
                                default: Run
                                enum:
                                - Phase
                                - Cycle
                                - Run
                                - Never
                                type: string
                              failureCondition:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              manifest:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              successCondition:
                                maxLength: 4096
                                minLength: 1
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - manifest
                            - successCondition
                            type: object
                          retry:
                            nullable: true
                            properties:
                              backoff:
                                maxLength: 32
                                nullable: true
                                type: string
                              limit:
                                maximum: 100.0
                                minimum: 1.0
                                type: integer
                              when:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - limit
                            type: object
                          scale:
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              replicas:
                                maxLength: 1024
                                minimum: 0.0
                                x-kubernetes-int-or-string: true
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              wait:
                                default: true
                                type: boolean
                            required:
                            - replicas
                            type: object
                          sleep:
                            nullable: true
                            properties:
                              duration:
                                maxLength: 32
                                type: string
                              pauseLoads:
                                type: boolean
                              until:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                            required:
                            - duration
                            type: object
                          timeout:
                            maxLength: 32
                            nullable: true
                            type: string
                          wait:
                            allOf:
                            - anyOf:
                              - required:
                                - successCondition
                              - required:
                                - until
                            anyOf:
                            - required:
                              - objectRef
                            - required:
                              - resource
                            nullable: true
                            properties:
                              cluster:
                                maxLength: 40
                                nullable: true
                                type: string
                              failWhen:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              failureCondition:
                                maxLength: 4096
                                minLength: 1
                                nullable: true
                                type: string
                              objectRef:
                                properties:
                                  apiVersion:
                                    maxLength: 317
                                    minLength: 1
                                    type: string
                                  kind:
                                    maxLength: 63
                                    minLength: 1
                                    type: string
                                  name:
                                    maxLength: 1024
                                    minLength: 1
                                    type: string
                                  namespace:
                                    maxLength: 1024
                                    nullable: true
                                    type: string
                                required:
                                - apiVersion
                                - kind
                                - name
                                type: object
                              resource:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              successCondition:
                                maxLength: 4096
                                minLength: 1
                                type: string
                              target:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                              until:
                                type: string
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                          when:
                            maxLength: 4096
                            minLength: 1
                            nullable: true
                            type: string
                        required:
                        - name
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    patch:
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        patch:
                          x-kubernetes-preserve-unknown-fields: true
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        subresource:
                          maxLength: 63
                          nullable: true
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        type:
                          default: Merge
                          enum:
                          - Merge
                          - JSON
                          - Strategic
                          - Json
                          type: string
                      required:
                      - patch
                      type: object
                    pendingTimeout:
                      maxLength: 32
                      nullable: true
                      type: string
                    pod:
                      nullable: true
                      properties:
                        acceptedExitCodes:
                          items:
                            format: int32
                            maximum: 127.0
                            minimum: 1.0
                            type: integer
                          maxItems: 16
                          type: array
                        args:
                          items:
                            maxLength: 32768
                            type: string
                          maxItems: 256
                          type: array
                        artifacts:
                          nullable: true
                          properties:
                            directory:
                              maxLength: 512
                              nullable: true
                              type: string
                            maxBytes:
                              maximum: 33554432.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            paths:
                              items:
                                maxLength: 256
                                minLength: 1
                                type: string
                              maxItems: 16
                              type: array
                          type: object
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        command:
                          items:
                            maxLength: 32768
                            type: string
                          maxItems: 64
                          type: array
                        env:
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 128
                          type: array
                        files:
                          additionalProperties:
                            type: string
                          maxProperties: 16
                          type: object
                        image:
                          maxLength: 1024
                          nullable: true
                          type: string
                        outputsFile:
                          maxLength: 512
                          nullable: true
                          type: string
                        resources:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        resultsFile:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        template:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                    readyCondition:
                      maxLength: 4096
                      minLength: 1
                      nullable: true
                      type: string
                    resource:
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        deleteAfter:
                          default: Run
                          enum:
                          - Phase
                          - Cycle
                          - Run
                          - Never
                          type: string
                        failureCondition:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        manifest:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        successCondition:
                          maxLength: 4096
                          minLength: 1
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - manifest
                      - successCondition
                      type: object
                    retry:
                      nullable: true
                      properties:
                        backoff:
                          maxLength: 32
                          nullable: true
                          type: string
                        limit:
                          maximum: 100.0
                          minimum: 1.0
                          type: integer
                        when:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - limit
                      type: object
                    scale:
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        replicas:
                          maxLength: 1024
                          minimum: 0.0
                          x-kubernetes-int-or-string: true
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        wait:
                          default: true
                          type: boolean
                      required:
                      - replicas
                      type: object
                    sleep:
                      nullable: true
                      properties:
                        duration:
                          maxLength: 32
                          type: string
                        pauseLoads:
                          type: boolean
                        until:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - duration
                      type: object
                    timeout:
                      maxLength: 32
                      nullable: true
                      type: string
                    wait:
                      allOf:
                      - anyOf:
                        - required:
                          - successCondition
                        - required:
                          - until
                      anyOf:
                      - required:
                        - objectRef
                      - required:
                        - resource
                      nullable: true
                      properties:
                        cluster:
                          maxLength: 40
                          nullable: true
                          type: string
                        failWhen:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        failureCondition:
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        objectRef:
                          properties:
                            apiVersion:
                              maxLength: 317
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              maxLength: 1024
                              minLength: 1
                              type: string
                            namespace:
                              maxLength: 1024
                              nullable: true
                              type: string
                          required:
                          - apiVersion
                          - kind
                          - name
                          type: object
                        resource:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        successCondition:
                          maxLength: 4096
                          minLength: 1
                          type: string
                        target:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        until:
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                    when:
                      maxLength: 4096
                      minLength: 1
                      nullable: true
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              setupTimeout:
                description: Maximum duration of the setup. Defaults to 30m, plus the durations and timeouts that its phases and steps state.
                maxLength: 32
                nullable: true
                type: string
              snapshot:
                description: 'Removed: use snapshots.'
                items:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                type: array
                x-kubernetes-preserve-unknown-fields: true
              snapshots:
                description: Objects whose state is recorded at the start and the end of the run, and after each setup, cycle or cleanup that doesn't succeed.
                items:
                  description: Selection of objects of one kind for snapshots.
                  properties:
                    apiVersion:
                      description: API version of the objects, such as `apps/v1`.
                      maxLength: 317
                      minLength: 1
                      type: string
                    cluster:
                      description: Role or cluster of the objects. Defaults to the operator's cluster.
                      maxLength: 40
                      nullable: true
                      type: string
                    kind:
                      description: Kind of the objects, such as `StatefulSet`.
                      maxLength: 63
                      minLength: 1
                      type: string
                    labels:
                      description: 'Removed: use selector.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    name:
                      description: Name of a single object. If unset, `selector` applies.
                      maxLength: 1024
                      nullable: true
                      type: string
                    namespace:
                      description: Namespace of the objects. Defaults to the namespace of the run.
                      maxLength: 1024
                      nullable: true
                      type: string
                    selector:
                      description: Label selector for the objects. Defaults to all objects of the kind.
                      properties:
                        matchExpressions:
                          description: Requirements that the labels of the objects must meet.
                          items:
                            properties:
                              key:
                                description: Key of the label.
                                maxLength: 1024
                                type: string
                              operator:
                                description: How the label is compared with the values.
                                enum:
                                - In
                                - NotIn
                                - Exists
                                - DoesNotExist
                                type: string
                              values:
                                description: Values for `In` and `NotIn`.
                                items:
                                  maxLength: 1024
                                  type: string
                                maxItems: 32
                                type: array
                            required:
                            - key
                            - operator
                            type: object
                          maxItems: 32
                          type: array
                        matchLabels:
                          additionalProperties:
                            maxLength: 1024
                            type: string
                          description: Labels that the objects must have.
                          maxProperties: 32
                          type: object
                      type: object
                  required:
                  - apiVersion
                  - kind
                  type: object
                maxItems: 16
                type: array
              suspend:
                description: Whether to suspend the run. Running steps finish or reach their timeout, but no new steps start. Loads stop until the run resumes.
                type: boolean
              suspendedTime:
                description: 'Removed: use suspendedTimePolicy.'
                type: string
                x-kubernetes-preserve-unknown-fields: true
              suspendedTimePolicy:
                description: 'Policy for suspended time: it counts towards `duration` and `activeDeadline` (`Include`, the default), or it doesn''t (`Exclude`).'
                enum:
                - Include
                - Exclude
                - Counted
                - Excluded
                type: string
              targets:
                description: 'Removed: use clusters.'
                items:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                type: array
                x-kubernetes-preserve-unknown-fields: true
              templateRef:
                description: Template that provides all fields that are not set here. `parameters` then sets the parameters of the template.
                nullable: true
                properties:
                  name:
                    description: Name of a `SoakTemplate` in the namespace of the run.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - name
                type: object
              test:
                description: Test of a workload. The operator plans its load, faults and checks when a run attempt starts, and shows them in `status.plan`. Tests of one workload run one at a time. Fields that would replace a part of the test, such as `phases`, must not be set.
                nullable: true
                properties:
                  accept:
                    description: 'Intended changes of the release: an operation such as "GET /cart", a field such as price, or both, as in "GET /items: [].price". With cpu or memory, the release may need more of that.'
                    items:
                      maxLength: 1024
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                  agreedPlan:
                    description: Value that `status.plan.digest` must have. Otherwise, the test doesn't start, because its requests or faults have changed.
                    maxLength: 80
                    nullable: true
                    type: string
                  allowMovingTags:
                    description: Whether the test may replace pods that pull a tag without a digit, such as latest. They then keep what the tag names at that time.
                    type: boolean
                  basePath:
                    description: Start of the paths of all operations, such as /api/v1. Defaults to that in the OpenAPI spec.
                    maxLength: 2048
                    nullable: true
                    type: string
                  body:
                    description: Body of that request, in which `{token}` stands for a unique string.
                    maxLength: 4096
                    nullable: true
                    type: string
                  container:
                    description: Container of the application. Defaults to the one that serves the clients, or that has the repository of the new image.
                    maxLength: 63
                    nullable: true
                    type: string
                  duration:
                    description: Duration of the test. A longer one finds slower leaks, and repeats the faults more often. From 1h, it also has long outages and an idle time. Defaults to about 9m.
                    maxLength: 32
                    nullable: true
                    type: string
                  exclude:
                    description: Operations that the load leaves out, written like the included ones, or by the names of their requests.
                    items:
                      maxLength: 2048
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                  expectedStatus:
                    description: Statuses from 300 to 499 that are the right response, such as 302. Without it, the test needs an operation that gets a 2xx.
                    items:
                      maximum: 499.0
                      minimum: 300.0
                      type: integer
                    maxItems: 8
                    type: array
                  failFast:
                    description: Whether the test ends at its first finding.
                    type: boolean
                  failOnWarnings:
                    description: Whether warnings are errors, which fail the test.
                    type: boolean
                  faults:
                    description: 'Faults: stall, reset, dead-connections, outage, burst, abort, connect-and-close, unknown-paths, crash, restart, kill and lifecycle, or the groups all, network, clients and none. A minus leaves one out, as in all,-burst. Defaults to all, and to none with a new image.'
                    items:
                      maxLength: 160
                      type: string
                    maxItems: 32
                    type: array
                  headersFrom:
                    description: Headers for the requests of the load, each with the key of a Secret that has its value.
                    items:
                      description: Header whose value is in a Secret.
                      properties:
                        name:
                          description: Name of the header.
                          maxLength: 256
                          minLength: 1
                          type: string
                        secretKeyRef:
                          description: Key of the Secret.
                          properties:
                            key:
                              description: Key of the value.
                              maxLength: 253
                              minLength: 1
                              type: string
                            name:
                              description: Name of the object.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required:
                          - key
                          - name
                          type: object
                      required:
                      - name
                      - secretKeyRef
                      type: object
                    maxItems: 16
                    type: array
                  ignore:
                    description: Resources whose leaks and residues are accepted, such as heap, or parts of the names of functions, classes, files or dependencies. With cpu, a container may stay busy without requests. The ID of a warning silences it.
                    items:
                      maxLength: 160
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                  ignoreLog:
                    description: Regular expressions for lines of the log that are accepted.
                    items:
                      maxLength: 160
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                  image:
                    description: Image that runs the script. Defaults to the official one.
                    maxLength: 255
                    nullable: true
                    type: string
                  include:
                    description: 'Operations that the load may send: a path with all below it such as /items, an operation such as "GET /items", or a tag. Defaults to all.'
                    items:
                      maxLength: 2048
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                  k6:
                    description: Script for k6 that sends the load. The variable `BASE_URL` has the URL of the Service.
                    nullable: true
                    properties:
                      configMapKeyRef:
                        description: Key of a ConfigMap that contains the script. The other keys become files next to it.
                        properties:
                          key:
                            description: Key of the value.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - key
                        - name
                        type: object
                    required:
                    - configMapKeyRef
                    type: object
                  locust:
                    description: Script for Locust that sends the load.
                    nullable: true
                    properties:
                      configMapKeyRef:
                        description: Key of a ConfigMap that contains the script. The other keys become files next to it.
                        properties:
                          key:
                            description: Key of the value.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - key
                        - name
                        type: object
                    required:
                    - configMapKeyRef
                    type: object
                  maxFailureRate:
                    description: Share of the requests that may fail outside of faults, such as 0.1%. Defaults to 0%.
                    maxLength: 16
                    nullable: true
                    type: string
                  maxLatency:
                    description: Limit for the 99th percentile of the latency in each minute. Defaults to the timeout of the port's probe, and to none for a script.
                    maxLength: 32
                    nullable: true
                    type: string
                  methods:
                    description: Methods of the operations of the OpenAPI spec that the load sends. With POST or PUT, it reads its writes back. Defaults to GET,HEAD.
                    items:
                      description: Method of HTTP.
                      enum:
                      - GET
                      - HEAD
                      - POST
                      - PUT
                      - PATCH
                      - DELETE
                      - OPTIONS
                      type: string
                    maxItems: 16
                    type: array
                  newImage:
                    description: Image of a release. The test rolls it out, compares it with the current one, and rolls it back. The faults then test this image.
                    maxLength: 255
                    nullable: true
                    type: string
                  noSignals:
                    description: Whether the inspector sends no signal to a JVM or Node.js, whose heap it then can't measure.
                    type: boolean
                  oauth2:
                    description: Client credentials with which the load gets and renews its token.
                    nullable: true
                    properties:
                      audience:
                        description: Audience of the token, which some servers require.
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                      clientId:
                        description: ID of the client.
                        maxLength: 1024
                        minLength: 1
                        nullable: true
                        type: string
                      clientIdFrom:
                        description: Secret or ConfigMap with the ID of the client.
                        nullable: true
                        properties:
                          configMapKeyRef:
                            description: Key of a ConfigMap.
                            nullable: true
                            properties:
                              key:
                                description: Key of the value.
                                maxLength: 253
                                minLength: 1
                                type: string
                              name:
                                description: Name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - key
                            - name
                            type: object
                          secretKeyRef:
                            description: Key of a Secret.
                            nullable: true
                            properties:
                              key:
                                description: Key of the value.
                                maxLength: 253
                                minLength: 1
                                type: string
                              name:
                                description: Name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - key
                            - name
                            type: object
                        type: object
                      clientSecretFrom:
                        description: Secret with the secret of the client.
                        properties:
                          configMapKeyRef:
                            description: Key of a ConfigMap.
                            nullable: true
                            properties:
                              key:
                                description: Key of the value.
                                maxLength: 253
                                minLength: 1
                                type: string
                              name:
                                description: Name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - key
                            - name
                            type: object
                          secretKeyRef:
                            description: Key of a Secret.
                            nullable: true
                            properties:
                              key:
                                description: Key of the value.
                                maxLength: 253
                                minLength: 1
                                type: string
                              name:
                                description: Name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - key
                            - name
                            type: object
                        type: object
                      scopes:
                        description: Scopes of the token.
                        items:
                          maxLength: 1024
                          type: string
                        maxItems: 32
                        type: array
                      tokenUrl:
                        description: URL of the token endpoint.
                        maxLength: 2048
                        minLength: 1
                        type: string
                    required:
                    - clientSecretFrom
                    - tokenUrl
                    type: object
                  openapi:
                    description: OpenAPI spec whose operations the load sends, with at most 1 MiB. It can have the version 2.0, 3.0, 3.1 or 3.2, as JSON or YAML.
                    nullable: true
                    properties:
                      configMapKeyRef:
                        description: Key of a ConfigMap that contains it.
                        nullable: true
                        properties:
                          key:
                            description: Key of the value.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - key
                        - name
                        type: object
                      path:
                        description: Path at which the service returns it, such as `/openapi.json`.
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                  parameters:
                    description: Values for the parameters of paths and operations, such as realm=master, or a range such as id=1..100. Several values of one name take turns.
                    items:
                      description: Name with a value.
                      properties:
                        name:
                          description: Name of the parameter or label.
                          maxLength: 317
                          minLength: 1
                          type: string
                        value:
                          description: Value of the parameter or label.
                          maxLength: 2048
                          minLength: 1
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 256
                    type: array
                  paths:
                    description: Paths to which the load sends GET. Each request replaces `{uuid}` with a random UUID, and `n` in braces with a new number. Defaults to the path of a probe of the port.
                    items:
                      maxLength: 2048
                      type: string
                    maxItems: 32
                    type: array
                  port:
                    description: Name or number of the port that gets the load. Defaults to the one for clients.
                    nullable: true
                    x-kubernetes-int-or-string: true
                  rate:
                    description: Number of requests per second. With 0, the test sends no load. Defaults to 50 for each of up to four replicas, and to 5 for plain TCP.
                    maximum: 10000000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  recoveryTimeout:
                    description: Time within which the service must recover from a fault of clients or of the network. Defaults to 90s.
                    maxLength: 32
                    nullable: true
                    type: string
                  replaceDependency:
                    description: Workload of a dependency whose pods the test deletes once, such as statefulset/redis. Their data may be lost.
                    nullable: true
                    properties:
                      apiVersion:
                        description: 'API version of the workload: `apps/v1` or `argoproj.io/v1alpha1`. Defaults to that of the kind.'
                        nullable: true
                        pattern: ^(apps/v1|argoproj.io/v1alpha1)$
                        type: string
                      kind:
                        description: Kind of the workload.
                        enum:
                        - Deployment
                        - StatefulSet
                        - DaemonSet
                        - Rollout
                        type: string
                      name:
                        description: Name of the workload.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - kind
                    - name
                    type: object
                  strict:
                    description: Whether the test refuses to start if permissions or policies rule out a smaller part of it, such as the search for leaks.
                    type: boolean
                  tokenFrom:
                    description: Key of a Secret with a bearer token for the requests of the load.
                    nullable: true
                    properties:
                      key:
                        description: Key of the value.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - key
                    - name
                    type: object
                  until:
                    description: Text that the read of a write must contain in the end, such as "status":"done". It makes each write a job that must finish.
                    maxLength: 256
                    minLength: 1
                    nullable: true
                    type: string
                  via:
                    description: Service of another workload that gets the load, such as service/api for the API that enqueues the jobs of a queue worker.
                    maxLength: 80
                    nullable: true
                    type: string
                  workerLabels:
                    description: Labels for the pods that send the load, such as those that a policy requires.
                    items:
                      description: Name with a value.
                      properties:
                        name:
                          description: Name of the parameter or label.
                          maxLength: 317
                          minLength: 1
                          type: string
                        value:
                          description: Value of the parameter or label.
                          maxLength: 2048
                          minLength: 1
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 16
                    type: array
                  workloadRef:
                    description: Workload to test, in the namespace of the run.
                    properties:
                      apiVersion:
                        description: 'API version of the workload: `apps/v1` or `argoproj.io/v1alpha1`. Defaults to that of the kind.'
                        nullable: true
                        pattern: ^(apps/v1|argoproj.io/v1alpha1)$
                        type: string
                      kind:
                        description: Kind of the workload.
                        enum:
                        - Deployment
                        - StatefulSet
                        - DaemonSet
                        - Rollout
                        type: string
                      name:
                        description: Name of the workload.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - kind
                    - name
                    type: object
                  write:
                    description: Request that creates an item, such as "POST /items" or "PUT /items/{token}". The test reads each item back, and deletes it.
                    maxLength: 2048
                    nullable: true
                    type: string
                required:
                - workloadRef
                type: object
              ttlAfterFinished:
                description: Time between the end of the run and its deletion. Its ConfigMaps are deleted too. If unset, or if a fault remains, the run is kept. A run of a schedule is also kept if it has succeeded in a comparison with a baseline, or has the reason `NoBaseline`.
                maxLength: 32
                nullable: true
                type: string
            required:
            - serviceAccountName
            type: object
          status:
            description: Status of a run.
            nullable: true
            properties:
              acceptedAt:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              alerts:
                description: Alerts of monitors.
                nullable: true
                properties:
                  failure:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  items:
                    description: Alerts that are firing. At most 8 are listed.
                    items:
                      description: An alert that is firing.
                      properties:
                        alert:
                          description: Name of the alert rule.
                          type: string
                        cause:
                          description: Observation that made the alert fire.
                          type: string
                        firedAt:
                          description: Time since which the alert fires.
                          format: date-time
                          nullable: true
                          type: string
                        monitor:
                          description: Name of the monitor.
                          type: string
                        severity:
                          description: Severity of the alert.
                          enum:
                          - Info
                          - Warning
                          - Critical
                          type: string
                        subject:
                          description: Object, pod or time series that the alert is about.
                          type: string
                      required:
                      - alert
                      - monitor
                      - severity
                      type: object
                    type: array
                  list:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  monitors:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  shown:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  summary:
                    default: ''
                    description: Number of alerts that are firing, and of all that have fired, such as `1 firing, 4 in total`.
                    type: string
                  truncated:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              attempt:
                default: 0
                description: Number of the run attempt. Each rerun increases it.
                minimum: 0.0
                type: integer
              checkpoint:
                description: Internal state of the operator, compressed. `kubectl soak debug checkpoint` prints it.
                maxLength: 524288
                type: string
              checks:
                description: Results of `spec.criteria.checks` and `spec.criteria.coverage`. They are updated after each cycle.
                items:
                  description: Outcome of a check or a coverage condition, with its explanation.
                  properties:
                    message:
                      description: Measured value, confidence interval, number of samples and threshold, in one sentence.
                      type: string
                    name:
                      description: Name of the check or the coverage condition.
                      type: string
                    outcome:
                      description: Outcome over all completed cycles.
                      enum:
                      - Succeeded
                      - Failed
                      - Inconclusive
                      type: string
                  required:
                  - message
                  - name
                  - outcome
                  type: object
                type: array
              cleanedUp:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              cleanupFailure:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              clusters:
                description: Clusters of the run.
                items:
                  description: Connection to a cluster.
                  properties:
                    message:
                      description: Why the cluster can't be reached.
                      type: string
                    name:
                      description: Name of the cluster in the spec.
                      type: string
                    reachable:
                      description: Whether the API server accepts the credentials.
                      type: boolean
                    reason:
                      description: Machine-readable reason, in CamelCase.
                      type: string
                    version:
                      description: Version of the API server.
                      nullable: true
                      type: string
                  required:
                  - name
                  - reachable
                  - reason
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              conditions:
                default: []
                description: Conditions `Succeeded`, `Completed`, `Reconciling`, `Stalled`, `Alerting` and `RecordsStored`.
                items:
                  description: Condition of an object, in the format of `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      description: Time at which `status` last changed.
                      format: date-time
                      type: string
                    message:
                      description: Human-readable description of the cause.
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      default: -1
                      description: Generation of the spec that the condition describes, or -1 if it is unknown.
                      format: int64
                      type: integer
                    reason:
                      description: Machine-readable reason in CamelCase.
                      maxLength: 128
                      type: string
                    status:
                      description: 'Status of the condition: `True`, `False` or `Unknown`.'
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    type:
                      description: Type of the condition, such as `Succeeded`.
                      maxLength: 64
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              current:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              currentStep:
                description: Current cycle, phase and step, such as `13 activation/restore`.
                type: string
              cycles:
                anyOf:
                - required:
                  - succeeded
                - required:
                  - passed
                default:
                  completed: 0
                  consecutiveFailures: 0
                  failed: 0
                  inconclusive: 0
                  succeeded: 0
                  transientFailures: 0
                description: Number of cycles by outcome.
                properties:
                  completed:
                    description: Number of finished cycles. A cycle counts after its record is stored.
                    minimum: 0.0
                    type: integer
                  consecutiveFailures:
                    description: Number of failed cycles since the last successful one.
                    minimum: 0.0
                    type: integer
                  failed:
                    description: Number of failed cycles.
                    minimum: 0.0
                    type: integer
                  failuresDuringFaults:
                    description: Number of failed cycles whose failure occurred during an injected fault or the recovery from it.
                    minimum: 0.0
                    type: integer
                  inconclusive:
                    description: Number of cycles that were stopped before they had a result.
                    minimum: 0.0
                    type: integer
                  passed:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  succeeded:
                    description: Number of successful cycles.
                    minimum: 0.0
                    type: integer
                  transientFailures:
                    default: 0
                    description: Number of failed cycles whose failure was transient.
                    minimum: 0.0
                    type: integer
                required:
                - completed
                - consecutiveFailures
                - failed
                - inconclusive
                type: object
              ending:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              findings:
                description: Up to 12 findings and gaps, the most important one first.
                items:
                  description: A finding, a warning or a gap.
                  properties:
                    during:
                      description: Fault or phase of the first occurrence.
                      nullable: true
                      type: string
                    firstAt:
                      description: Time of the first occurrence.
                      format: date-time
                      nullable: true
                      type: string
                    fix:
                      description: Change that removes it.
                      type: string
                    gap:
                      description: Whether the run couldn't test this.
                      type: boolean
                    id:
                      description: Name that is the same in the next run.
                      type: string
                    kind:
                      description: Kind, such as `Leak`.
                      type: string
                    message:
                      description: Claim with its figures.
                      type: string
                    repeat:
                      description: Command that tests just this again.
                      nullable: true
                      type: string
                    skip:
                      description: Way to allow it.
                      nullable: true
                      type: string
                  required:
                  - fix
                  - id
                  - kind
                  - message
                  type: object
                type: array
              finishedAt:
                description: Time at which the run attempt finished.
                format: date-time
                nullable: true
                type: string
              held:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              joinsBaseline:
                description: Whether the run is inconclusive, but later runs with `baseline.lastRuns` use it, because its changes are within their thresholds.
                type: boolean
              loads:
                description: Loads that have started. They are updated every five seconds.
                items:
                  description: Progress of a load.
                  properties:
                    current:
                      description: Rate, share of failed requests and 99th percentile of the last ten seconds. Unset while no worker sends requests.
                      nullable: true
                      type: string
                    failures:
                      description: Number of failed requests so far.
                      minimum: 0.0
                      type: integer
                    name:
                      description: Name of the load or of its step.
                      type: string
                    requests:
                      description: Number of requests so far, including failed ones.
                      minimum: 0.0
                      type: integer
                    workers:
                      description: Number of workers that send requests.
                      minimum: 0.0
                      type: integer
                  required:
                  - failures
                  - name
                  - requests
                  - workers
                  type: object
                type: array
              lock:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              message:
                default: ''
                description: Current activity, or why the run has ended.
                type: string
              metrics:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              nextCycleAt:
                description: Time at which the next cycle starts.
                format: date-time
                nullable: true
                type: string
              observedGeneration:
                default: -1
                description: Generation of the spec that the status describes, or -1 if the run was not reconciled yet.
                format: int64
                type: integer
              phase:
                default: Pending
                description: Phase of the run. `Succeeded`, `Failed`, `Inconclusive` and `Aborted` are final.
                enum:
                - Pending
                - Validating
                - SettingUp
                - Running
                - CoolingDown
                - CleaningUp
                - Succeeded
                - Failed
                - Inconclusive
                - Aborted
                type: string
              plan:
                description: Plan of `spec.test`.
                nullable: true
                properties:
                  actions:
                    description: All that the test does to the workload, in words.
                    items:
                      type: string
                    type: array
                  address:
                    description: Service and port that get the load.
                    nullable: true
                    type: string
                  baseCommand:
                    description: Command for the same requests and limits. The option `repeat` of a part completes it.
                    nullable: true
                    type: string
                  blockedDrain:
                    description: Reason why no drain can evict a pod of the workload.
                    nullable: true
                    type: string
                  command:
                    description: Call of `kubectl soak test` that has started the test.
                    nullable: true
                    type: string
                  container:
                    description: Container that is inspected in full.
                    nullable: true
                    type: string
                  digest:
                    description: Digest of the requests and the parts, for `spec.test.agreedPlan`.
                    nullable: true
                    type: string
                  duration:
                    description: Time that the test takes for a healthy service with one dependency.
                    nullable: true
                    type: string
                  faults:
                    description: Names of the faults, in their order.
                    items:
                      type: string
                    type: array
                  hasDefaultPath:
                    description: Whether the load only sends the request of a probe, because the user has named none.
                    type: boolean
                  hasProxy:
                    description: Whether the pods call their dependencies through a proxy, such as that of a service mesh.
                    type: boolean
                  image:
                    description: Image of that container.
                    nullable: true
                    type: string
                  leftOut:
                    description: Parts of the test that are left out.
                    items:
                      description: Part of a test that is left out.
                      properties:
                        doesNotApply:
                          description: Whether the workload itself rules it out, so that it isn't a gap.
                          type: boolean
                        fix:
                          default: ''
                          description: Change that lets the next test include it.
                          type: string
                        isDenied:
                          description: Whether a permission or a policy is the reason. `strict` refuses such a plan.
                          type: boolean
                        part:
                          default: ''
                          description: Thing that isn't tested, such as `the faults stall, reset`.
                          type: string
                        reason:
                          default: ''
                          description: Reason why it can't be tested.
                          type: string
                      type: object
                    type: array
                  loadBalancer:
                    description: Kind and name of an object that puts a load balancer in front of the pods.
                    nullable: true
                    type: string
                  longer:
                    description: Longer test, which would find slower leaks.
                    nullable: true
                    properties:
                      duration:
                        description: Duration of that test.
                        type: string
                      factor:
                        description: Factor by which it leaves the pods alone for longer.
                        format: double
                        type: number
                    required:
                    - duration
                    - factor
                    type: object
                  notes:
                    description: Risks and limits of the test.
                    items:
                      type: string
                    type: array
                  outageTime:
                    description: Part of that time in which single dependencies are down.
                    nullable: true
                    type: string
                  parts:
                    description: Parts of the test, in the order of their results.
                    items:
                      description: Part of a test that has its own result.
                      properties:
                        name:
                          description: Name of the part.
                          type: string
                        repeat:
                          description: Options that test just this part.
                          type: string
                        steps:
                          description: Steps of the part as `PHASE/STEP`.
                          items:
                            type: string
                          type: array
                        without:
                          description: Faults of the same test without this part.
                          items:
                            type: string
                          type: array
                      required:
                      - name
                      type: object
                    type: array
                  rate:
                    description: Number of requests per second. Unset for a script.
                    minimum: 0.0
                    nullable: true
                    type: integer
                  replicas:
                    description: Number of its pods.
                    minimum: 0.0
                    nullable: true
                    type: integer
                  requests:
                    description: Requests of the load, such as `GET /items/1`.
                    items:
                      type: string
                    type: array
                  requiredLabel:
                    description: Label that the namespace lacks, as `KEY=VALUE`. Without it, only a dry run is possible.
                    nullable: true
                    type: string
                  rounds:
                    description: Number of times that the faults of clients and of the network occur.
                    minimum: 0.0
                    nullable: true
                    type: integer
                  settings:
                    additionalProperties:
                      type: string
                    description: Probes, hooks and limits of the workload, and the options of the test. A history names their changes.
                    type: object
                  suspects:
                    additionalProperties:
                      items:
                        type: string
                      type: array
                    description: Settings of the workload that can explain failed requests, by the part of the test.
                    type: object
                  timeline:
                    description: Order and times of the parts of a long test, in words.
                    items:
                      type: string
                    type: array
                  workloadRef:
                    description: Workload that is tested.
                    properties:
                      apiVersion:
                        description: 'API version of the workload: `apps/v1` or `argoproj.io/v1alpha1`. Defaults to that of the kind.'
                        nullable: true
                        pattern: ^(apps/v1|argoproj.io/v1alpha1)$
                        type: string
                      kind:
                        description: Kind of the workload.
                        enum:
                        - Deployment
                        - StatefulSet
                        - DaemonSet
                        - Rollout
                        type: string
                      name:
                        description: Name of the workload.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - kind
                    - name
                    type: object
                required:
                - workloadRef
                type: object
              position:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              progress:
                default: ''
                description: Number of completed cycles and of all cycles, such as `12/20`.
                type: string
              reason:
                default: ''
                description: Machine-readable reason for the phase, in CamelCase.
                type: string
              recent:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              records:
                description: Records of cycles.
                properties:
                  failed:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  passed:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  pendingUpload:
                    description: Number of records that are not in the object store yet.
                    minimum: 0.0
                    type: integer
                  summary:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                  waiting:
                    description: Removed.
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              rerun:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              rerunToken:
                description: Value of `spec.rerunToken` when the run attempt started.
                nullable: true
                type: string
              roleSwaps:
                description: Number of times that the roles have swapped.
                minimum: 0.0
                type: integer
              roles:
                additionalProperties:
                  type: string
                description: Current cluster of each role.
                type: object
              runningSteps:
                description: Steps that are running. At most 16 are listed.
                items:
                  description: A step that is running.
                  properties:
                    attempt:
                      description: Number of the step attempt.
                      minimum: 0.0
                      type: integer
                    message:
                      description: Latest observation of the step, such as a condition that is not met yet.
                      type: string
                    name:
                      description: Phase and name of the step.
                      type: string
                    pod:
                      description: Name of the pod that executes the step.
                      nullable: true
                      type: string
                    startedAt:
                      description: Time at which the step attempt started.
                      format: date-time
                      nullable: true
                      type: string
                  required:
                  - attempt
                  - name
                  type: object
                type: array
              setUp:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              specDigest:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              startedAt:
                description: Time at which the run attempt started.
                format: date-time
                nullable: true
                type: string
              successRate:
                description: Share of successful cycles with its confidence interval, such as `0.950 (0.764-0.991)`.
                type: string
              suspendedAt:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              suspendedMillis:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              targets:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              validated:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              warnings:
                description: Up to 12 warnings, which don't change the verdict.
                items:
                  description: A finding, a warning or a gap.
                  properties:
                    during:
                      description: Fault or phase of the first occurrence.
                      nullable: true
                      type: string
                    firstAt:
                      description: Time of the first occurrence.
                      format: date-time
                      nullable: true
                      type: string
                    fix:
                      description: Change that removes it.
                      type: string
                    gap:
                      description: Whether the run couldn't test this.
                      type: boolean
                    id:
                      description: Name that is the same in the next run.
                      type: string
                    kind:
                      description: Kind, such as `Leak`.
                      type: string
                    message:
                      description: Claim with its figures.
                      type: string
                    repeat:
                      description: Command that tests just this again.
                      nullable: true
                      type: string
                    skip:
                      description: Way to allow it.
                      nullable: true
                      type: string
                  required:
                  - fix
                  - id
                  - kind
                  - message
                  type: object
                type: array
            type: object
            x-kubernetes-map-type: atomic
        required:
        - spec
        title: SoakRun
        type: object
    served: true
    storage: true
    subresources:
      status: {}
