# Generated from the source. To update it, run: go test ./httpapi/clusterapi -run OpenAPI -update
openapi: 3.0.3
info:
  description: |-
    Kilonova's own API, for what OpenStack does not cover. cluster-api.md has further rules.
    Later releases may add keys to a response, and values to an enumeration.

    x-access names the least role that may call an operation. Members and readers see only their own
    project. The routes are also served without a token on each node's local socket, which only root can
    open, and those with the access "local socket" are served only there.
  title: Kilonova cluster API
  version: "1"
servers:
  - url: https://{host}:8774/cluster/v1
    variables:
      host:
        default: localhost
security:
  - token: []
paths:
  /:
    get:
      externalDocs:
        url: cluster-api.md#cluster
      operationId: getCluster
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Overview'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the cluster
      x-access: administrator
  /addresses:
    get:
      externalDocs:
        url: cluster-api.md#addresses
      operationId: getAddresses
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  addresses:
                    items:
                      type: string
                    type: array
                required:
                  - addresses
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List addresses to try when a node is down
      x-access: reader
  /backup:
    get:
      externalDocs:
        url: cluster-api.md#backup-and-recovery
      operationId: getBackup
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/octet-stream:
              schema:
                format: binary
                type: string
          description: OK
        default:
          $ref: '#/components/responses/Error'
      security: []
      summary: Download the cluster state
      x-access: local socket
  /backup-coverage:
    get:
      operationId: getBackupCoverage
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: days
          required: false
          schema:
            type: integer
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup_coverage:
                    $ref: '#/components/schemas/BackupCoverage'
                required:
                  - backup_coverage
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the servers without a recent backup
      x-access: reader
  /backup-schedules:
    get:
      externalDocs:
        url: cluster-api.md#backup-schedules
      operationId: getBackupSchedules
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup_schedules:
                    items:
                      $ref: '#/components/schemas/BackupSchedule'
                    type: array
                required:
                  - backup_schedules
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the backup schedules
      x-access: reader
    post:
      externalDocs:
        url: cluster-api.md#backup-schedules
      operationId: postBackupSchedules
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                backup_schedule:
                  $ref: '#/components/schemas/BackupScheduleRequest'
              required:
                - backup_schedule
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  backup_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - backup_schedule
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Create a backup schedule
      x-access: member
  /backup-schedules/{schedule}:
    delete:
      operationId: deleteBackupSchedulesBySchedule
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a backup schedule
      x-access: member
    get:
      externalDocs:
        url: cluster-api.md#backup-schedules
      operationId: getBackupSchedulesBySchedule
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - backup_schedule
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a backup schedule
      x-access: reader
    patch:
      externalDocs:
        url: cluster-api.md#backup-schedules
      operationId: patchBackupSchedulesBySchedule
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                backup_schedule:
                  $ref: '#/components/schemas/BackupScheduleRequest'
              required:
                - backup_schedule
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - backup_schedule
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change a backup schedule
      x-access: member
  /backup-schedules/{schedule}/run:
    post:
      operationId: postBackupSchedulesByScheduleRun
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  backup_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - backup_schedule
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Run a backup schedule at once
      x-access: member
  /backup-targets:
    get:
      externalDocs:
        url: cluster-api.md#backup-targets
      operationId: getBackupTargets
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup_targets:
                    items:
                      anyOf:
                        - $ref: '#/components/schemas/BackupTarget'
                        - $ref: '#/components/schemas/BackupTargetSummary'
                    type: array
                required:
                  - backup_targets
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the backup targets
      x-access: reader
    post:
      externalDocs:
        url: cluster-api.md#backup-targets
      operationId: postBackupTargets
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                backup_target:
                  $ref: '#/components/schemas/BackupTargetRequest'
              required:
                - backup_target
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  backup_target:
                    $ref: '#/components/schemas/BackupTarget'
                required:
                  - backup_target
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Add a backup target
      x-access: administrator
  /backup-targets/{target}:
    delete:
      externalDocs:
        url: cluster-api.md#backup-targets
      operationId: deleteBackupTargetsByTarget
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: target
          required: true
          schema:
            type: string
        - in: query
          name: force
          required: false
          schema:
            type: boolean
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Remove a backup target
      x-access: administrator
    get:
      externalDocs:
        url: cluster-api.md#backup-targets
      operationId: getBackupTargetsByTarget
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: target
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup_target:
                    anyOf:
                      - $ref: '#/components/schemas/BackupTarget'
                      - $ref: '#/components/schemas/BackupTargetSummary'
                required:
                  - backup_target
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a backup target
      x-access: reader
    patch:
      externalDocs:
        url: cluster-api.md#backup-targets
      operationId: patchBackupTargetsByTarget
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: target
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                backup_target:
                  $ref: '#/components/schemas/BackupTargetRequest'
              required:
                - backup_target
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup_target:
                    $ref: '#/components/schemas/BackupTarget'
                required:
                  - backup_target
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change a backup target
      x-access: administrator
  /backup-targets/{target}/collect:
    post:
      operationId: postBackupTargetsByTargetCollect
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: target
          required: true
          schema:
            type: string
        - in: query
          name: now
          required: false
          schema:
            type: boolean
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  backup_target:
                    $ref: '#/components/schemas/BackupTarget'
                required:
                  - backup_target
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Collect a target's garbage
      x-access: administrator
  /backup-targets/{target}/recovery-key:
    get:
      operationId: getBackupTargetsByTargetRecoveryKey
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: target
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  recovery_key:
                    type: string
                required:
                  - recovery_key
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Return the `recovery_key`, and record an event. Only the local socket shows the key of a target that was added there.
      x-access: administrator
  /backup-targets/{target}/restore-project:
    post:
      externalDocs:
        url: cluster-api.md#restores
      operationId: postBackupTargetsByTargetRestoreProject
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: target
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                project_restore:
                  $ref: '#/components/schemas/NewProjectRestore'
              required:
                - project_restore
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  project_restore:
                    $ref: '#/components/schemas/ProjectRestore'
                required:
                  - project_restore
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Restore a whole project
      x-access: administrator
  /backup-targets/{target}/verify:
    post:
      operationId: postBackupTargetsByTargetVerify
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: target
          required: true
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  backup_target:
                    $ref: '#/components/schemas/BackupTarget'
                required:
                  - backup_target
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Verify all of a target's backups
      x-access: administrator
  /backups:
    get:
      externalDocs:
        url: cluster-api.md#backups
      operationId: getBackups
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: kind
          required: false
          schema:
            enum:
              - server
              - volume
              - cluster
            type: string
        - in: query
          name: status
          required: false
          schema:
            enum:
              - creating
              - available
              - restoring
              - deleting
              - deleted
              - error
            type: string
        - in: query
          name: name
          required: false
          schema:
            type: string
        - in: query
          name: search
          required: false
          schema:
            type: string
        - in: query
          name: server
          required: false
          schema:
            type: string
        - in: query
          name: volume
          required: false
          schema:
            type: string
        - in: query
          name: target
          required: false
          schema:
            type: string
        - in: query
          name: schedule
          required: false
          schema:
            type: string
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
        - in: query
          name: limit
          required: false
          schema:
            type: integer
        - in: query
          name: marker
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Backups'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List backups
      x-access: reader
    post:
      externalDocs:
        url: cluster-api.md#backups
      operationId: postBackups
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                backup:
                  $ref: '#/components/schemas/NewBackup'
              required:
                - backup
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  backup:
                    $ref: '#/components/schemas/Backup'
                required:
                  - backup
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Create a backup
      x-access: member
  /backups/{backup}:
    delete:
      externalDocs:
        url: cluster-api.md#backups
      operationId: deleteBackupsByBackup
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: backup
          required: true
          schema:
            type: string
        - in: query
          name: force
          required: false
          schema:
            type: boolean
        - in: query
          name: purge
          required: false
          schema:
            type: boolean
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a backup
      x-access: member
    get:
      externalDocs:
        url: cluster-api.md#backups
      operationId: getBackupsByBackup
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: backup
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup:
                    $ref: '#/components/schemas/Backup'
                required:
                  - backup
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a backup
      x-access: reader
  /backups/{backup}/download:
    get:
      externalDocs:
        url: ../operations/restore.md#api
      operationId: getBackupsByBackupDownload
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: backup
          required: true
          schema:
            type: string
        - in: query
          name: path
          required: false
          schema:
            type: string
        - in: query
          name: ticket
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            '*/*':
              schema:
                format: binary
                type: string
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Download a file or a folder from a backup
      x-access: member
  /backups/{backup}/download-link:
    post:
      externalDocs:
        url: ../operations/restore.md#api
      operationId: postBackupsByBackupDownloadLink
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: backup
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                download_link:
                  $ref: '#/components/schemas/NewDownloadLink'
              required:
                - download_link
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  download_link:
                    $ref: '#/components/schemas/DownloadLink'
                required:
                  - download_link
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Create a download link for a browser
      x-access: member
  /backups/{backup}/files:
    get:
      externalDocs:
        url: ../operations/restore.md#api
      operationId: getBackupsByBackupFiles
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: backup
          required: true
          schema:
            type: string
        - in: query
          name: path
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BackupFiles'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List files in a backup
      x-access: member
  /backups/{backup}/protect:
    post:
      externalDocs:
        url: cluster-api.md#backups
      operationId: postBackupsByBackupProtect
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: backup
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                protection:
                  $ref: '#/components/schemas/BackupProtection'
              required:
                - protection
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup:
                    $ref: '#/components/schemas/Backup'
                required:
                  - backup
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Protect a backup
      x-access: member
  /backups/{backup}/recover:
    post:
      externalDocs:
        url: cluster-api.md#backups
      operationId: postBackupsByBackupRecover
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: backup
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  backup:
                    $ref: '#/components/schemas/Backup'
                required:
                  - backup
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Recover a deleted backup
      x-access: member
  /backups/{backup}/restore:
    post:
      externalDocs:
        url: cluster-api.md#restores
      operationId: postBackupsByBackupRestore
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: backup
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                restore:
                  $ref: '#/components/schemas/NewRestore'
              required:
                - restore
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  restore:
                    $ref: '#/components/schemas/Restore'
                required:
                  - restore
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Restore a backup
      x-access: member
  /backups/{backup}/test:
    post:
      externalDocs:
        url: cluster-api.md#backups
      operationId: postBackupsByBackupTest
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: backup
          required: true
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  backup:
                    $ref: '#/components/schemas/Backup'
                required:
                  - backup
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Request a restore test
      x-access: administrator
  /backups/{backup}/verify:
    post:
      operationId: postBackupsByBackupVerify
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: backup
          required: true
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  backup:
                    $ref: '#/components/schemas/Backup'
                required:
                  - backup
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Verify a backup
      x-access: member
  /ca:
    get:
      operationId: getCa
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ca:
                    type: string
                required:
                  - ca
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Return the `ca` certificates that clients must trust, in PEM
      x-access: reader
  /capacity:
    get:
      externalDocs:
        url: usage.md#capacity
      operationId: getCapacity
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: range
          required: false
          schema:
            enum:
              - day
              - week
              - month
              - year
            type: string
        - in: query
          name: node
          required: false
          schema:
            type: string
        - in: query
          name: project
          required: false
          schema:
            type: string
        - in: query
          name: pool
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  capacity:
                    $ref: '#/components/schemas/Capacity'
                required:
                  - capacity
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the history and the trends of the cluster, a node, a project or a pool
      x-access: reader
  /ceph-pools:
    get:
      externalDocs:
        url: cluster-api.md#ceph-pools
      operationId: getCephPools
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ceph_pools:
                    items:
                      $ref: '#/components/schemas/CephPool'
                    type: array
                required:
                  - ceph_pools
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the Ceph pools
      x-access: administrator
    post:
      externalDocs:
        url: cluster-api.md#ceph-pools
      operationId: postCephPools
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                ceph_pool:
                  $ref: '#/components/schemas/CephPoolChange'
              required:
                - ceph_pool
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  ceph_pool:
                    $ref: '#/components/schemas/CephPool'
                required:
                  - ceph_pool
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Register a Ceph pool
      x-access: administrator
  /ceph-pools/{pool}:
    delete:
      externalDocs:
        url: cluster-api.md#ceph-pools
      operationId: deleteCephPoolsByPool
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Remove a Ceph pool
      x-access: administrator
    get:
      externalDocs:
        url: cluster-api.md#ceph-pools
      operationId: getCephPoolsByPool
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ceph_pool:
                    $ref: '#/components/schemas/CephPool'
                required:
                  - ceph_pool
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a Ceph pool
      x-access: administrator
    patch:
      externalDocs:
        url: cluster-api.md#ceph-pools
      operationId: patchCephPoolsByPool
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                ceph_pool:
                  $ref: '#/components/schemas/CephPoolChange'
              required:
                - ceph_pool
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  ceph_pool:
                    $ref: '#/components/schemas/CephPool'
                required:
                  - ceph_pool
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change a Ceph pool
      x-access: administrator
  /ceph-pools/{pool}/nodes/{node}/unfence:
    post:
      externalDocs:
        url: ../operations/ceph.md#lift-a-fence-by-hand
      operationId: postCephPoolsByPoolNodesByNodeUnfence
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Lift a node's fence
      x-access: administrator
  /ceph-pools/{pool}/space:
    get:
      externalDocs:
        url: cluster-api.md#free-space
      operationId: getCephPoolsByPoolSpace
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  space:
                    $ref: '#/components/schemas/Space'
                required:
                  - space
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Measure a Ceph pool
      x-access: administrator
  /certificate:
    delete:
      operationId: deleteCertificate
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete your certificate for the API
      x-access: administrator
    get:
      operationId: getCertificate
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  certificate:
                    anyOf:
                      - $ref: '#/components/schemas/Certificate'
                      - enum:
                          - null
                        nullable: true
                        type: object
                required:
                  - certificate
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show your certificate for the API, or null
      x-access: administrator
    put:
      operationId: putCertificate
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                certificate:
                  $ref: '#/components/schemas/NewCertificate'
              required:
                - certificate
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  certificate:
                    $ref: '#/components/schemas/Certificate'
                required:
                  - certificate
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Replace the API's certificate on all nodes
      x-access: administrator
  /check:
    get:
      externalDocs:
        url: cluster-api.md#cluster
      operationId: getCheck
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Check'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Predict the effect of losing each node
      x-access: administrator
  /confirm-restore:
    post:
      operationId: postConfirmRestore
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Confirm that the cluster from which this one was restored is off
      x-access: administrator
  /cpu-models:
    get:
      externalDocs:
        url: cluster-api.md#cluster
      operationId: getCpuModels
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  cpu_models:
                    $ref: '#/components/schemas/CPUModels'
                required:
                  - cpu_models
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the CPU models that all nodes have
      x-access: administrator
  /devices:
    get:
      operationId: getDevices
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  devices:
                    items:
                      $ref: '#/components/schemas/HostDevice'
                    type: array
                required:
                  - devices
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the offered devices of all nodes
      x-access: administrator
  /devices/offer:
    post:
      operationId: postDevicesOffer
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                devices:
                  $ref: '#/components/schemas/DeviceSelection'
              required:
                - devices
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  devices:
                    items:
                      $ref: '#/components/schemas/HostDevice'
                    type: array
                required:
                  - devices
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Offer devices to servers
      x-access: administrator
  /devices/release:
    post:
      externalDocs:
        url: ../operations/devices.md#disks
      operationId: postDevicesRelease
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                devices:
                  $ref: '#/components/schemas/DeviceSelection'
              required:
                - devices
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  devices:
                    items:
                      $ref: '#/components/schemas/HostDevice'
                    type: array
                required:
                  - devices
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Let storage devices, given by `node` and `addresses`, go to any project again
      x-access: administrator
  /devices/withdraw:
    post:
      operationId: postDevicesWithdraw
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                devices:
                  $ref: '#/components/schemas/DeviceSelection'
              required:
                - devices
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  devices:
                    items:
                      $ref: '#/components/schemas/HostDevice'
                    type: array
                required:
                  - devices
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: End the offer of devices
      x-access: administrator
  /disk-moves:
    get:
      operationId: getDiskMoves
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: server
          required: false
          schema:
            type: string
        - in: query
          name: volume
          required: false
          schema:
            type: string
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DiskMoves'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List pending and recent moves of disks
      x-access: reader
    post:
      operationId: postDiskMoves
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/NewDiskMove'
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DiskMoves'
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Move a server's disks, or a volume, to another pool
      x-access: member
  /disk-moves/{move}:
    get:
      operationId: getDiskMovesByMove
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: move
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DiskMove'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the move of a disk
      x-access: reader
  /disk-moves/{move}/cancel:
    post:
      operationId: postDiskMovesByMoveCancel
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: move
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DiskMove'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Cancel a move and those that wait for it
      x-access: member
  /dry-run:
    post:
      externalDocs:
        url: cluster-api.md#dry-runs
      operationId: postDryRun
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                dry_run:
                  $ref: '#/components/schemas/NewDryRun'
              required:
                - dry_run
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  dry_run:
                    $ref: '#/components/schemas/DryRun'
                required:
                  - dry_run
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show how a request would be answered
      x-access: member
  /events:
    get:
      externalDocs:
        url: events.md
      operationId: getEvents
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: limit
          required: false
          schema:
            type: integer
        - in: query
          name: before
          required: false
          schema:
            type: integer
        - in: query
          name: after
          required: false
          schema:
            type: integer
        - in: query
          name: since
          required: false
          schema:
            format: date-time
            type: string
        - in: query
          name: until
          required: false
          schema:
            format: date-time
            type: string
        - in: query
          name: q
          required: false
          schema:
            type: string
        - in: query
          name: server
          required: false
          schema:
            type: string
        - in: query
          name: object
          required: false
          schema:
            type: string
        - in: query
          name: user
          required: false
          schema:
            type: string
        - in: query
          name: project
          required: false
          schema:
            type: string
        - in: query
          name: type
          required: false
          schema:
            type: string
        - in: query
          name: action
          required: false
          schema:
            type: string
        - in: query
          name: result
          required: false
          schema:
            enum:
              - succeeded
              - failed
            type: string
        - in: query
          name: follow
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Events'
            text/event-stream:
              schema:
                description: With follow=true. The data of each message is an Event.
                type: string
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List or stream events
      x-access: reader
  /failover:
    get:
      operationId: getFailover
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  failover:
                    $ref: '#/components/schemas/Failover'
                required:
                  - failover
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show what holds failover back
      x-access: administrator
  /failover/pause:
    post:
      operationId: postFailoverPause
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/FailoverPauseRequest'
        required: true
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Pause failover
      x-access: administrator
  /failover/resume:
    post:
      operationId: postFailoverResume
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Resume failover
      x-access: administrator
  /file:
    get:
      externalDocs:
        url: ../operations/cluster-file.md
      operationId: getFile
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  file:
                    type: string
                required:
                  - file
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Export the cluster's configuration as YAML
      x-access: administrator
  /file/apply:
    post:
      externalDocs:
        url: ../operations/cluster-file.md
      operationId: postFileApply
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                apply:
                  $ref: '#/components/schemas/ApplyRequest'
              required:
                - apply
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  plan:
                    $ref: '#/components/schemas/ApplyPlan'
                required:
                  - plan
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Make the cluster match a file, or plan that
      x-access: administrator
  /first-server:
    post:
      externalDocs:
        url: cluster-api.md#servers
      operationId: postFirstServer
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                first_server:
                  $ref: '#/components/schemas/NewFirstServer'
              required:
                - first_server
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  first_server:
                    $ref: '#/components/schemas/FirstServer'
                required:
                  - first_server
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Create servers together with their backup schedule
      x-access: member
  /host-shutdown:
    post:
      operationId: postHostShutdown
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/HostShutdown'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      security: []
      summary: Shut down this host's guests until its daemon restarts
      x-access: local socket
  /import-plans:
    post:
      externalDocs:
        url: cluster-api.md#imports
      operationId: postImportPlans
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                import_plan:
                  $ref: '#/components/schemas/NewImportPlan'
              required:
                - import_plan
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  import_plans:
                    items:
                      $ref: '#/components/schemas/ImportPlan'
                    type: array
                required:
                  - import_plans
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Translate the machines of an OVF descriptor
      x-access: member
  /import-previews:
    post:
      operationId: postImportPreviews
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                import:
                  $ref: '#/components/schemas/ImportOrder'
              required:
                - import
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  import_preview:
                    $ref: '#/components/schemas/ImportPreview'
                required:
                  - import_preview
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the machines of a vSphere, or plan their import
      x-access: administrator
  /imports:
    get:
      operationId: getImports
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  imports:
                    items:
                      $ref: '#/components/schemas/ImportJob'
                    type: array
                required:
                  - imports
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the running imports and the last 20 others
      x-access: administrator
    post:
      operationId: postImports
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                import:
                  $ref: '#/components/schemas/ImportOrder'
              required:
                - import
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  import:
                    $ref: '#/components/schemas/ImportJob'
                required:
                  - import
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Have this node import from vSphere
      x-access: administrator
  /imports/{import}/cancel:
    post:
      operationId: postImportsByImportCancel
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: import
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Stop an import; a second request does not wait for its node
      x-access: administrator
  /incidents:
    get:
      externalDocs:
        url: tasks.md#incidents
      operationId: getIncidents
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  incidents:
                    items:
                      $ref: '#/components/schemas/Incident'
                    type: array
                required:
                  - incidents
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the hosts that do not answer, with their servers
      x-access: reader
  /instances:
    get:
      externalDocs:
        url: search.md#servers
      operationId: getInstances
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: q
          required: false
          schema:
            type: string
        - in: query
          name: status
          required: false
          schema:
            type: string
        - in: query
          name: tag
          required: false
          schema:
            type: string
        - in: query
          name: cd
          required: false
          schema:
            type: string
        - in: query
          name: host
          required: false
          schema:
            type: string
        - in: query
          name: protected
          required: false
          schema:
            type: boolean
        - in: query
          name: elsewhere
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
        - in: query
          name: sort
          required: false
          schema:
            type: string
        - in: query
          name: descending
          required: false
          schema:
            type: boolean
        - in: query
          name: limit
          required: false
          schema:
            type: integer
        - in: query
          name: offset
          required: false
          schema:
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Instances'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List servers with their load and protection
      x-access: reader
  /instances/{instance}/cancel-restore:
    post:
      externalDocs:
        url: cluster-api.md#restores
      operationId: postInstancesByInstanceCancelRestore
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
        - in: query
          name: discard_writes
          required: false
          schema:
            type: boolean
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Cancel the restore of a server. One that has started from its backup needs `?discard_writes=true`.
      x-access: member
  /instances/{instance}/clone:
    post:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: postInstancesByInstanceClone
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                clone:
                  $ref: '#/components/schemas/NewClone'
              required:
                - clone
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  restore:
                    $ref: '#/components/schemas/Restore'
                required:
                  - restore
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Clone a server as it is now
      x-access: member
  /instances/{instance}/copies:
    get:
      operationId: getInstancesByInstanceCopies
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DiskCopies'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the surviving copies of a server's disks
      x-access: administrator
  /instances/{instance}/copies/{copy}:
    delete:
      operationId: deleteInstancesByInstanceCopiesByCopy
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
        - in: path
          name: copy
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a kept copy of a server's disks
      x-access: administrator
  /instances/{instance}/devices:
    get:
      operationId: getInstancesByInstanceDevices
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  devices:
                    $ref: '#/components/schemas/Devices'
                required:
                  - devices
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the models of a server's devices
      x-access: reader
    put:
      operationId: putInstancesByInstanceDevices
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                devices:
                  $ref: '#/components/schemas/Devices'
              required:
                - devices
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  devices:
                    $ref: '#/components/schemas/Devices'
                required:
                  - devices
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change the models of a stopped server's devices
      x-access: member
  /instances/{instance}/dns:
    get:
      externalDocs:
        url: ../operations/dns.md
      operationId: getInstancesByInstanceDns
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  dns:
                    $ref: '#/components/schemas/ServerDNS'
                required:
                  - dns
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a server's name in the cluster's DNS zone
      x-access: reader
  /instances/{instance}/exec:
    post:
      externalDocs:
        url: cluster-api.md#exec
      operationId: postInstancesByInstanceExec
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                exec:
                  $ref: '#/components/schemas/ExecRequest'
              required:
                - exec
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  exec:
                    $ref: '#/components/schemas/ExecResult'
                required:
                  - exec
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Run a program in a server
      x-access: member
  /instances/{instance}/limits:
    patch:
      externalDocs:
        url: ../operations/many-servers.md#limits
      operationId: patchInstancesByInstanceLimits
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                limits:
                  additionalProperties:
                    format: int64
                    type: integer
                  type: object
              required:
                - limits
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  limits:
                    additionalProperties:
                      format: int64
                      type: integer
                    type: object
                required:
                  - limits
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change a server's disk and network limits
      x-access: administrator
  /instances/{instance}/operators:
    get:
      operationId: getInstancesByInstanceOperators
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  operators:
                    items:
                      $ref: '#/components/schemas/Operator'
                    type: array
                required:
                  - operators
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List a server's operators
      x-access: administrator
    post:
      operationId: postInstancesByInstanceOperators
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                operator:
                  $ref: '#/components/schemas/NewOperator'
              required:
                - operator
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  operators:
                    items:
                      $ref: '#/components/schemas/Operator'
                    type: array
                required:
                  - operators
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Add an operator
      x-access: administrator
  /instances/{instance}/operators/{operator}:
    delete:
      operationId: deleteInstancesByInstanceOperatorsByOperator
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
        - in: path
          name: operator
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Remove an operator
      x-access: administrator
  /instances/{instance}/placement:
    get:
      externalDocs:
        url: cluster-api.md#servers
      operationId: getInstancesByInstancePlacement
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Placement'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Explain a server's placement
      x-access: administrator
  /instances/{instance}/protection:
    get:
      externalDocs:
        url: cluster-api.md#servers
      operationId: getInstancesByInstanceProtection
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Protection'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show whether a server would fail over
      x-access: reader
    put:
      externalDocs:
        url: ../operations/protect.md
      operationId: putInstancesByInstanceProtection
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                protection:
                  $ref: '#/components/schemas/ProtectionChange'
              required:
                - protection
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Protection'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Turn a server's HA on or off, or mark it as disposable
      x-access: member
  /instances/{instance}/recover:
    post:
      operationId: postInstancesByInstanceRecover
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ServerRecovery'
        required: true
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Start a server from a copy of its disks
      x-access: administrator
  /instances/{instance}/replica:
    get:
      externalDocs:
        url: cluster-api.md#servers
      operationId: getInstancesByInstanceReplica
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Replication'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a server's replica
      x-access: administrator
  /instances/{instance}/restore:
    get:
      externalDocs:
        url: cluster-api.md#restores
      operationId: getInstancesByInstanceRestore
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServerRestore'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the restore of a server
      x-access: reader
  /instances/{instance}/restore-point:
    get:
      externalDocs:
        url: ../operations/restore.md
      operationId: getInstancesByInstanceRestorePoint
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
        - in: query
          name: before
          required: false
          schema:
            format: date-time
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  restore_point:
                    $ref: '#/components/schemas/RestorePoint'
                required:
                  - restore_point
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Find a server's newest backup, also by the name of a deleted server
      x-access: reader
  /instances/{instance}/scrub:
    get:
      operationId: getInstancesByInstanceScrub
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Scrub'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the comparison of a server's copies
      x-access: administrator
    post:
      operationId: postInstancesByInstanceScrub
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Compare a server's copies now
      x-access: administrator
  /instances/{instance}/secure-boot-certificates:
    get:
      operationId: getInstancesByInstanceSecureBootCertificates
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  certificates:
                    $ref: '#/components/schemas/SecureBootCertificates'
                required:
                  - certificates
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show which Secure Boot certificates of 2023 a server has
      x-access: reader
    post:
      operationId: postInstancesByInstanceSecureBootCertificates
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  certificates:
                    $ref: '#/components/schemas/SecureBootCertificates'
                required:
                  - certificates
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Add the certificates of 2023 to a stopped server; BitLocker then asks for its recovery key unless it was suspended
      x-access: member
  /instances/{instance}/slowness:
    get:
      externalDocs:
        url: usage.md#causes-of-a-slow-server
      operationId: getInstancesByInstanceSlowness
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
        - in: query
          name: at
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Slowness'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Explain why a server is slow
      x-access: reader
  /instances/{instance}/transfer:
    get:
      operationId: getInstancesByInstanceTransfer
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
        - in: query
          name: project
          required: false
          schema:
            type: string
        - in: query
          name: network
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  transfer:
                    $ref: '#/components/schemas/Transfer'
                required:
                  - transfer
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Preview a move to another project
      x-access: administrator
    post:
      operationId: postInstancesByInstanceTransfer
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: instance
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                transfer:
                  $ref: '#/components/schemas/NewTransfer'
              required:
                - transfer
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  transfer:
                    $ref: '#/components/schemas/Transfer'
                required:
                  - transfer
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Move a server to another project
      x-access: administrator
  /instances/{instance}/usage:
    get:
      externalDocs:
        url: usage.md
      operationId: getInstancesByInstanceUsage
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: instance
          required: true
          schema:
            type: string
        - in: query
          name: range
          required: false
          schema:
            enum:
              - hour
              - day
              - week
              - month
              - year
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  usage:
                    $ref: '#/components/schemas/Usage'
                required:
                  - usage
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a server's usage history
      x-access: reader
  /iscsi-portals:
    post:
      externalDocs:
        url: ../operations/san.md
      operationId: postIscsiPortals
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                login:
                  $ref: '#/components/schemas/ISCSILogin'
              required:
                - login
              type: object
        required: true
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Log all hypervisors in to an iSCSI array
      x-access: administrator
  /iscsi-portals/{portal}:
    delete:
      externalDocs:
        url: ../operations/san.md
      operationId: deleteIscsiPortalsByPortal
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: portal
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Forget an iSCSI portal
      x-access: administrator
  /keys:
    get:
      externalDocs:
        url: cluster-api.md#keys
      operationId: getKeys
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  keys:
                    items:
                      $ref: '#/components/schemas/Rotation'
                    type: array
                required:
                  - keys
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the key rotations
      x-access: administrator
  /keys/{keys}/rotate:
    post:
      externalDocs:
        url: cluster-api.md#keys
      operationId: postKeysByKeysRotate
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: keys
          required: true
          schema:
            enum:
              - gossip
              - authority
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RotateRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Rotation'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Start or force a rotation
      x-access: administrator
  /names:
    get:
      externalDocs:
        url: search.md#names
      operationId: getNames
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: ids
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  results:
                    items:
                      $ref: '#/components/schemas/Found'
                    type: array
                required:
                  - results
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Look up the names of objects
      x-access: reader
  /network-grants:
    get:
      externalDocs:
        url: cluster-api.md#network-grants
      operationId: getNetworkGrants
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  network_grants:
                    items:
                      $ref: '#/components/schemas/NetworkGrant'
                    type: array
                required:
                  - network_grants
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the network grants
      x-access: administrator
  /network-grants/revoke-kept:
    post:
      externalDocs:
        url: cluster-api.md#network-grants
      operationId: postNetworkGrantsRevokeKept
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/revokeRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  revoked:
                    format: int64
                    type: integer
                required:
                  - revoked
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Revoke the grants that an upgrade has kept
      x-access: administrator
  /nodes:
    get:
      externalDocs:
        url: cluster-api.md#nodes
      operationId: getNodes
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  nodes:
                    items:
                      $ref: '#/components/schemas/Node'
                    type: array
                required:
                  - nodes
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the nodes
      x-access: administrator
  /nodes/{node}:
    delete:
      operationId: deleteNodesByNode
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
        - in: query
          name: force
          required: false
          schema:
            type: boolean
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Remove a node. `?force=true` also removes one that is up, has servers or holds replicas.
      x-access: administrator
    get:
      externalDocs:
        url: cluster-api.md#nodes
      operationId: getNodesByNode
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  node:
                    $ref: '#/components/schemas/Node'
                required:
                  - node
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a node
      x-access: administrator
  /nodes/{node}/bmc:
    delete:
      operationId: deleteNodesByNodeBmc
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Forget a host's BMC
      x-access: administrator
    get:
      operationId: getNodesByNodeBmc
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  bmc:
                    $ref: '#/components/schemas/BMC'
                required:
                  - bmc
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a host's BMC
      x-access: administrator
    put:
      operationId: putNodesByNodeBmc
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                bmc:
                  $ref: '#/components/schemas/NewBMC'
              required:
                - bmc
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  bmc:
                    $ref: '#/components/schemas/BMC'
                required:
                  - bmc
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Check and set a host's BMC
      x-access: administrator
  /nodes/{node}/bmc/check:
    post:
      operationId: postNodesByNodeBmcCheck
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  bmc:
                    $ref: '#/components/schemas/BMC'
                required:
                  - bmc
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Update a BMC's status
      x-access: administrator
  /nodes/{node}/check-updates:
    post:
      externalDocs:
        url: ../operations/upgrade.md#roll-through-the-hosts
      operationId: postNodesByNodeCheckUpdates
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  system:
                    $ref: '#/components/schemas/HostSystem'
                required:
                  - system
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Download a host's package lists
      x-access: administrator
  /nodes/{node}/confirm-dead:
    post:
      operationId: postNodesByNodeConfirmDead
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Confirm that a node is off. Returns 409 if it is reachable.
      x-access: administrator
  /nodes/{node}/disks:
    get:
      externalDocs:
        url: ../operations/pools.md#watch-the-disks
      operationId: getNodesByNodeDisks
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  disks:
                    items:
                      $ref: '#/components/schemas/HostDisk'
                    type: array
                required:
                  - disks
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List a host's disks
      x-access: administrator
  /nodes/{node}/drain:
    post:
      externalDocs:
        url: cluster-api.md#nodes
      operationId: postNodesByNodeDrain
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/DrainRequest'
        required: false
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Start a drain
      x-access: administrator
  /nodes/{node}/drain-plan:
    get:
      externalDocs:
        url: cluster-api.md#nodes
      operationId: getNodesByNodeDrainPlan
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  drain_plan:
                    $ref: '#/components/schemas/DrainPlan'
                required:
                  - drain_plan
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show where a drain would move everything
      x-access: administrator
  /nodes/{node}/end-replacement:
    post:
      operationId: postNodesByNodeEndReplacement
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Cancel a replacement, or forget one that has ended
      x-access: administrator
  /nodes/{node}/hardware:
    get:
      operationId: getNodesByNodeHardware
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  hardware:
                    $ref: '#/components/schemas/HostHardware'
                required:
                  - hardware
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a node's NUMA cells and devices
      x-access: administrator
  /nodes/{node}/log:
    get:
      externalDocs:
        url: ../operations/upgrade.md#roll-through-the-hosts
      operationId: getNodesByNodeLog
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
        - in: query
          name: lines
          required: false
          schema:
            type: integer
        - in: query
          name: kernel
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  lines:
                    items:
                      type: string
                    type: array
                required:
                  - lines
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the end of a host's log
      x-access: administrator
  /nodes/{node}/loss:
    get:
      externalDocs:
        url: status.md#what-a-loss-would-cost
      operationId: getNodesByNodeLoss
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  loss:
                    $ref: '#/components/schemas/HostLoss'
                required:
                  - loss
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Predict what the loss of a host would do to each server
      x-access: administrator
  /nodes/{node}/power-on:
    post:
      operationId: postNodesByNodePowerOn
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  bmc:
                    $ref: '#/components/schemas/BMC'
                required:
                  - bmc
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Power a host on
      x-access: administrator
  /nodes/{node}/removal:
    get:
      externalDocs:
        url: cluster-api.md#removal-preview
      operationId: getNodesByNodeRemoval
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  removal:
                    $ref: '#/components/schemas/Removal'
                required:
                  - removal
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Preview a forced removal
      x-access: administrator
  /nodes/{node}/replace:
    post:
      externalDocs:
        url: ../operations/host-failure.md#replace-a-dead-host
      operationId: postNodesByNodeReplace
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                replacement:
                  $ref: '#/components/schemas/NewReplacement'
              required:
                - replacement
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  replacement:
                    $ref: '#/components/schemas/Replacement'
                required:
                  - replacement
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Confirm that a node is off, bring its servers back, and remove it
      x-access: administrator
  /nodes/{node}/replacement:
    get:
      externalDocs:
        url: ../operations/host-failure.md#replace-a-dead-host
      operationId: getNodesByNodeReplacement
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  replacement:
                    $ref: '#/components/schemas/Replacement'
                required:
                  - replacement
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show how a dead host's servers would return, or how far they have
      x-access: administrator
  /nodes/{node}/system:
    get:
      externalDocs:
        url: ../operations/upgrade.md#roll-through-the-hosts
      operationId: getNodesByNodeSystem
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  system:
                    $ref: '#/components/schemas/HostSystem'
                required:
                  - system
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a host's kernel, updates and links
      x-access: administrator
  /nodes/{node}/undrain:
    post:
      operationId: postNodesByNodeUndrain
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: End a drain
      x-access: administrator
  /nodes/{node}/usage:
    get:
      externalDocs:
        url: usage.md
      operationId: getNodesByNodeUsage
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
        - in: query
          name: range
          required: false
          schema:
            enum:
              - hour
              - day
              - week
              - month
              - year
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  usage:
                    $ref: '#/components/schemas/Usage'
                required:
                  - usage
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a host's usage history
      x-access: administrator
  /pool-drains:
    get:
      operationId: getPoolDrains
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  pool_drains:
                    items:
                      $ref: '#/components/schemas/PoolDrain'
                    type: array
                required:
                  - pool_drains
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the drains of pools
      x-access: administrator
  /program:
    get:
      operationId: getProgram
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/octet-stream:
              schema:
                format: binary
                type: string
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Download this node's executable, which is also the client
      x-access: reader
  /project-imports:
    post:
      externalDocs:
        url: cluster-api.md#imports
      operationId: postProjectImports
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                project_import:
                  $ref: '#/components/schemas/NewProjectImport'
              required:
                - project_import
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  project_import:
                    $ref: '#/components/schemas/ProjectImport'
                required:
                  - project_import
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Plan or take a step of a project's move from another cloud
      x-access: administrator
  /project-sites:
    get:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: getProjectSites
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ProjectSites'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List where the projects with a second site run
      x-access: administrator
  /projects/{project}/end-drill:
    post:
      externalDocs:
        url: cluster-api.md#restores
      operationId: postProjectsByProjectEndDrill
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: project
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  drill:
                    $ref: '#/components/schemas/DrillEnd'
                required:
                  - drill
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: End a drill
      x-access: administrator
  /projects/{project}/hand-over:
    post:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: postProjectsByProjectHandOver
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: project
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                hand_over:
                  $ref: '#/components/schemas/HandOver'
              required:
                - hand_over
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  hand_over:
                    $ref: '#/components/schemas/HandedOver'
                required:
                  - hand_over
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Stop and save servers for another cluster to take over
      x-access: administrator
  /projects/{project}/protection:
    put:
      externalDocs:
        url: ../operations/protect.md
      operationId: putProjectsByProjectProtection
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: project
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                protection:
                  $ref: '#/components/schemas/ProjectProtection'
              required:
                - protection
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  protection:
                    $ref: '#/components/schemas/ProjectProtection'
                required:
                  - protection
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Make HA the default of a project
      x-access: administrator
  /projects/{project}/purge:
    get:
      externalDocs:
        url: ../operations/many-servers.md#remove-a-project
      operationId: getProjectsByProjectPurge
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: project
          required: true
          schema:
            type: string
        - in: query
          name: force
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  purge:
                    $ref: '#/components/schemas/ProjectPurge'
                required:
                  - purge
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List what a purge of a project would delete and leave
      x-access: administrator
    post:
      externalDocs:
        url: ../operations/many-servers.md#remove-a-project
      operationId: postProjectsByProjectPurge
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: project
          required: true
          schema:
            type: string
        - in: query
          name: force
          required: false
          schema:
            type: boolean
      requestBody:
        content:
          application/json:
            schema:
              properties:
                agreement:
                  $ref: '#/components/schemas/PurgeAgreement'
              required:
                - agreement
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  purge:
                    $ref: '#/components/schemas/ProjectPurge'
                required:
                  - purge
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Delete the next objects of a project, and at last the project. Repeat it while its state is `deleting`.
      x-access: administrator
  /projects/{project}/reclaim:
    post:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: postProjectsByProjectReclaim
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: project
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                hand_over:
                  $ref: '#/components/schemas/HandOver'
              required:
                - hand_over
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  hand_over:
                    $ref: '#/components/schemas/HandedOver'
                required:
                  - hand_over
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Let servers that were taken over run here again
      x-access: administrator
  /protect:
    post:
      externalDocs:
        url: ../operations/protect.md
      operationId: postProtect
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                protect:
                  $ref: '#/components/schemas/ProtectRequest'
              required:
                - protect
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  plan:
                    $ref: '#/components/schemas/ProtectPlan'
                required:
                  - plan
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Set up the backups, the recycle bin and the mail that are missing
      x-access: administrator
  /quorum:
    get:
      operationId: getQuorum
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Quorum'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the hosts that this node reaches, even without a quorum
      x-access: administrator
  /rebalance:
    get:
      operationId: getRebalance
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: moves
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  rebalance:
                    $ref: '#/components/schemas/Rebalancing'
                required:
                  - rebalance
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the moves that would even out the load
      x-access: administrator
    post:
      operationId: postRebalance
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  rebalance:
                    $ref: '#/components/schemas/Rebalancing'
                required:
                  - rebalance
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Start a run of rebalancing
      x-access: administrator
  /rebalance/stop:
    post:
      operationId: postRebalanceStop
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  rebalance:
                    $ref: '#/components/schemas/Rebalancing'
                required:
                  - rebalance
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: End that run
      x-access: administrator
  /recovery:
    get:
      externalDocs:
        url: cluster-api.md#backup-and-recovery
      operationId: getRecovery
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RecoveryPlan'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      security: []
      summary: Plan a recovery
      x-access: local socket
    post:
      externalDocs:
        url: cluster-api.md#backup-and-recovery
      operationId: postRecovery
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RecoveryPlan'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      security: []
      summary: Perform a recovery
      x-access: local socket
  /recovery-keys/{node}:
    get:
      externalDocs:
        url: ../operations/host-encryption.md
      operationId: getRecoveryKeysByNode
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  recovery_keys:
                    items:
                      $ref: '#/components/schemas/HostRecoveryKey'
                    type: array
                required:
                  - recovery_keys
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      security: []
      summary: Show the recovery keys of an encrypted host
      x-access: local socket
  /replacements:
    get:
      operationId: getReplacements
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  replacements:
                    items:
                      $ref: '#/components/schemas/Replacement'
                    type: array
                required:
                  - replacements
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the replacements of the last week
      x-access: administrator
  /roll:
    get:
      operationId: getRoll
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  roll:
                    $ref: '#/components/schemas/Roll'
                required:
                  - roll
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the latest upgrade or reboot of all nodes
      x-access: administrator
    post:
      operationId: postRoll
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                roll:
                  $ref: '#/components/schemas/NewRoll'
              required:
                - roll
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  roll:
                    $ref: '#/components/schemas/Roll'
                required:
                  - roll
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Upgrade or reboot all nodes, one at a time
      x-access: administrator
  /roll/cancel:
    post:
      operationId: postRollCancel
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  roll:
                    $ref: '#/components/schemas/Roll'
                required:
                  - roll
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Cancel the roll
      x-access: administrator
  /roll/estimate:
    get:
      externalDocs:
        url: ../operations/drain.md#how-long-it-takes
      operationId: getRollEstimate
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: node
          required: false
          schema:
            type: string
        - in: query
          name: cold
          required: false
          schema:
            type: string
        - in: query
          name: allow_no_ha
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  estimate:
                    $ref: '#/components/schemas/CopyEstimate'
                required:
                  - estimate
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Estimate what a reboot of all hosts, or of one, copies
      x-access: administrator
  /roll/package:
    post:
      operationId: postRollPackage
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: query
          name: node
          required: false
          schema:
            type: string
        - in: query
          name: timeout_seconds
          required: false
          schema:
            type: integer
      requestBody:
        content:
          application/octet-stream:
            schema:
              format: binary
              type: string
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  roll:
                    $ref: '#/components/schemas/Roll'
                required:
                  - roll
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Upgrade all nodes to a Debian package
      x-access: administrator
  /roll/pause:
    post:
      operationId: postRollPause
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  roll:
                    $ref: '#/components/schemas/Roll'
                required:
                  - roll
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Pause the roll
      x-access: administrator
  /roll/resume:
    post:
      operationId: postRollResume
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  roll:
                    $ref: '#/components/schemas/Roll'
                required:
                  - roll
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Resume a paused or failed roll
      x-access: administrator
  /san:
    get:
      externalDocs:
        url: ../operations/san.md
      operationId: getSan
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  san:
                    $ref: '#/components/schemas/SANSurvey'
                required:
                  - san
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Ask each hypervisor for its LUNs and its iSCSI name
      x-access: administrator
  /search:
    get:
      externalDocs:
        url: search.md#search
      operationId: getSearch
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: q
          required: false
          schema:
            type: string
        - in: query
          name: limit
          required: false
          schema:
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  results:
                    items:
                      $ref: '#/components/schemas/Found'
                    type: array
                  total:
                    format: int64
                    type: integer
                required:
                  - results
                  - total
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Find objects by name, address or ID
      x-access: reader
  /server-options:
    get:
      externalDocs:
        url: cluster-api.md#servers
      operationId: getServerOptions
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServerOptions'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show which sizes and volume types can be used
      x-access: reader
  /server-snapshots:
    get:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: getServerSnapshots
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: server
          required: false
          schema:
            type: string
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  server_snapshots:
                    items:
                      $ref: '#/components/schemas/ServerSnapshot'
                    type: array
                required:
                  - server_snapshots
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List snapshots of servers
      x-access: reader
    post:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: postServerSnapshots
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                server_snapshot:
                  $ref: '#/components/schemas/NewServerSnapshot'
              required:
                - server_snapshot
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  server_snapshot:
                    $ref: '#/components/schemas/ServerSnapshot'
                required:
                  - server_snapshot
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Take a snapshot of a server
      x-access: member
  /server-snapshots/{snapshot}:
    delete:
      operationId: deleteServerSnapshotsBySnapshot
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: snapshot
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a snapshot, or cancel its creation
      x-access: member
    get:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: getServerSnapshotsBySnapshot
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: snapshot
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  server_snapshot:
                    $ref: '#/components/schemas/ServerSnapshot'
                required:
                  - server_snapshot
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a snapshot
      x-access: reader
  /server-snapshots/{snapshot}/clone:
    post:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: postServerSnapshotsBySnapshotClone
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: snapshot
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                clone:
                  $ref: '#/components/schemas/NewClone'
              required:
                - clone
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  restore:
                    $ref: '#/components/schemas/Restore'
                required:
                  - restore
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Create a server from a snapshot
      x-access: member
  /server-snapshots/{snapshot}/rollback:
    post:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: postServerSnapshotsBySnapshotRollback
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: snapshot
          required: true
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  restore:
                    $ref: '#/components/schemas/Restore'
                required:
                  - restore
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Roll the server back to a snapshot
      x-access: member
  /server-tree:
    get:
      externalDocs:
        url: search.md#tree
      operationId: getServerTree
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: by
          required: false
          schema:
            enum:
              - project
              - host
            type: string
        - in: query
          name: open
          required: false
          schema:
            type: string
        - in: query
          name: q
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
        - in: query
          name: limit
          required: false
          schema:
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServerTree'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Group servers by host or project
      x-access: reader
  /settings:
    get:
      externalDocs:
        url: cluster-api.md#cluster
      operationId: getSettings
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  settings:
                    $ref: '#/components/schemas/Settings'
                required:
                  - settings
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the cluster settings
      x-access: administrator
    put:
      externalDocs:
        url: cluster-api.md#cluster
      operationId: putSettings
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                settings:
                  $ref: '#/components/schemas/Settings'
              required:
                - settings
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  settings:
                    $ref: '#/components/schemas/Settings'
                required:
                  - settings
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change the cluster settings
      x-access: administrator
  /shared-dir/space:
    get:
      externalDocs:
        url: cluster-api.md#free-space
      operationId: getSharedDirSpace
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  space:
                    $ref: '#/components/schemas/Space'
                required:
                  - space
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Measure the shared directory
      x-access: administrator
  /shutdown:
    get:
      operationId: getShutdown
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  shutdown:
                    $ref: '#/components/schemas/Shutdown'
                required:
                  - shutdown
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the progress of the cluster's shutdown
      x-access: administrator
    post:
      operationId: postShutdown
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                shutdown:
                  $ref: '#/components/schemas/NewShutdown'
              required:
                - shutdown
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  shutdown:
                    $ref: '#/components/schemas/Shutdown'
                required:
                  - shutdown
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Shut down all servers
      x-access: administrator
  /snapshot-schedules:
    get:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: getSnapshotSchedules
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  snapshot_schedules:
                    items:
                      $ref: '#/components/schemas/BackupSchedule'
                    type: array
                required:
                  - snapshot_schedules
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the snapshot schedules
      x-access: reader
    post:
      externalDocs:
        url: cluster-api.md#server-snapshots
      operationId: postSnapshotSchedules
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                snapshot_schedule:
                  $ref: '#/components/schemas/BackupScheduleRequest'
              required:
                - snapshot_schedule
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  snapshot_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - snapshot_schedule
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Create a snapshot schedule
      x-access: member
  /snapshot-schedules/{schedule}:
    delete:
      operationId: deleteSnapshotSchedulesBySchedule
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a snapshot schedule, and keep its snapshots
      x-access: member
    get:
      operationId: getSnapshotSchedulesBySchedule
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  snapshot_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - snapshot_schedule
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a snapshot schedule
      x-access: reader
    patch:
      operationId: patchSnapshotSchedulesBySchedule
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                snapshot_schedule:
                  $ref: '#/components/schemas/BackupScheduleRequest'
              required:
                - snapshot_schedule
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  snapshot_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - snapshot_schedule
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change a snapshot schedule
      x-access: member
  /snapshot-schedules/{schedule}/run:
    post:
      operationId: postSnapshotSchedulesByScheduleRun
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: schedule
          required: true
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  snapshot_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                required:
                  - snapshot_schedule
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Run a snapshot schedule now
      x-access: member
  /standbys:
    get:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: getStandbys
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Standbys'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List standbys
      x-access: administrator
    post:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: postStandbys
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                standby:
                  $ref: '#/components/schemas/NewStandby'
              required:
                - standby
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  standby:
                    $ref: '#/components/schemas/Standby'
                required:
                  - standby
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Create a standby, or replace its settings
      x-access: administrator
  /standbys/{standby}:
    delete:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: deleteStandbysByStandby
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: standby
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a standby with its copies
      x-access: administrator
    get:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: getStandbysByStandby
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: standby
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  standby:
                    $ref: '#/components/schemas/Standby'
                required:
                  - standby
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a standby
      x-access: administrator
  /standbys/{standby}/activate:
    post:
      externalDocs:
        url: cluster-api.md#standbys
      operationId: postStandbysByStandbyActivate
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: standby
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                activation:
                  $ref: '#/components/schemas/NewStandbyActivation'
              required:
                - activation
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  standby:
                    $ref: '#/components/schemas/Standby'
                required:
                  - standby
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Activate a standby
      x-access: administrator
  /start:
    post:
      operationId: postStart
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  shutdown:
                    $ref: '#/components/schemas/Shutdown'
                required:
                  - shutdown
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: End the shutdown
      x-access: administrator
  /state:
    get:
      externalDocs:
        url: cluster-api.md#cluster
      operationId: getState
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  state:
                    $ref: '#/components/schemas/State'
                required:
                  - state
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the state's hash
      x-access: administrator
  /statement:
    get:
      externalDocs:
        url: usage.md#monthly-statement
      operationId: getStatement
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: month
          required: false
          schema:
            type: string
        - in: query
          name: project
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  statement:
                    $ref: '#/components/schemas/Statement'
                required:
                  - statement
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show what each project and each server used in a month
      x-access: reader
  /status:
    get:
      externalDocs:
        url: ../operations/protect.md#check
      operationId: getStatus
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: limit
          required: false
          schema:
            type: integer
        - in: query
          name: probe
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  status:
                    $ref: '#/components/schemas/Status'
                required:
                  - status
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show what a failure would cost, and which protection is missing
      x-access: reader
  /storage-pools:
    get:
      externalDocs:
        url: ../operations/pools.md
      operationId: getStoragePools
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  storage_pools:
                    items:
                      $ref: '#/components/schemas/StoragePool'
                    type: array
                required:
                  - storage_pools
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the pools that the caller may use
      x-access: reader
    post:
      externalDocs:
        url: ../operations/pools.md
      operationId: postStoragePools
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                storage_pool:
                  $ref: '#/components/schemas/StoragePoolChange'
              required:
                - storage_pool
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  storage_pool:
                    $ref: '#/components/schemas/StoragePool'
                required:
                  - storage_pool
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Add a pool, or nodes to one
      x-access: administrator
  /storage-pools/{pool}:
    delete:
      externalDocs:
        url: ../operations/pools.md
      operationId: deleteStoragePoolsByPool
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
        - in: query
          name: node
          required: false
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Remove an empty pool, or with `?node` only its directory on that node
      x-access: administrator
    get:
      externalDocs:
        url: ../operations/pools.md
      operationId: getStoragePoolsByPool
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  storage_pool:
                    $ref: '#/components/schemas/StoragePool'
                required:
                  - storage_pool
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show a pool
      x-access: reader
    patch:
      externalDocs:
        url: ../operations/replicas.md
      operationId: patchStoragePoolsByPool
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                storage_pool:
                  $ref: '#/components/schemas/StoragePoolSettings'
              required:
                - storage_pool
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  storage_pool:
                    $ref: '#/components/schemas/StoragePool'
                required:
                  - storage_pool
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Change when the replicas of a pool's disks are synced
      x-access: administrator
  /storage-pools/{pool}/check:
    post:
      externalDocs:
        url: ../operations/san.md
      operationId: postStoragePoolsByPoolCheck
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Repeat the proof of a SAN pool's fence
      x-access: administrator
  /storage-pools/{pool}/contents:
    get:
      externalDocs:
        url: ../operations/pools.md#see-what-fills-a-pool
      operationId: getStoragePoolsByPoolContents
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: pool
          required: true
          schema:
            type: string
        - in: query
          name: node
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  contents:
                    $ref: '#/components/schemas/PoolContents'
                required:
                  - contents
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show what fills a pool, or with `?node` its part on one node
      x-access: administrator
  /storage-pools/{pool}/delete-snapshots:
    post:
      operationId: postStoragePoolsByPoolDeleteSnapshots
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
        - in: query
          name: node
          required: false
          schema:
            type: string
      responses:
        "202":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PoolDrain'
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Delete the snapshots that a finished drain has left
      x-access: administrator
  /storage-pools/{pool}/drain:
    get:
      operationId: getStoragePoolsByPoolDrain
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: pool
          required: true
          schema:
            type: string
        - in: query
          name: node
          required: false
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PoolDrain'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the drain of a pool
      x-access: administrator
    post:
      operationId: postStoragePoolsByPoolDrain
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/NewPoolDrain'
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PoolDrain'
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Move all disks out of a pool
      x-access: administrator
  /storage-pools/{pool}/grow:
    post:
      externalDocs:
        url: ../operations/san.md
      operationId: postStoragePoolsByPoolGrow
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Use all of a SAN pool's LUN
      x-access: administrator
  /storage-pools/{pool}/nodes/{node}/unfence:
    post:
      externalDocs:
        url: ../operations/san.md
      operationId: postStoragePoolsByPoolNodesByNodeUnfence
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
        - in: path
          name: node
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Stop waiting for the fence of a removed node
      x-access: administrator
  /storage-pools/{pool}/undrain:
    post:
      operationId: postStoragePoolsByPoolUndrain
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: pool
          required: true
          schema:
            type: string
        - in: query
          name: node
          required: false
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Cancel the drain of a pool
      x-access: administrator
  /support-bundle:
    get:
      operationId: getSupportBundle
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/gzip:
              schema:
                format: binary
                type: string
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Download the logs and the state of this node's host
      x-access: administrator
  /tasks:
    get:
      externalDocs:
        url: tasks.md#tasks
      operationId: getTasks
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: limit
          required: false
          schema:
            type: integer
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Tasks'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List running and recent tasks
      x-access: reader
  /templates:
    get:
      externalDocs:
        url: cluster-api.md#servers
      operationId: getTemplates
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: query
          name: project_id
          required: false
          schema:
            type: string
        - in: query
          name: all_projects
          required: false
          schema:
            type: boolean
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  templates:
                    items:
                      $ref: '#/components/schemas/Template'
                    type: array
                required:
                  - templates
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List templates
      x-access: reader
  /tokens:
    get:
      externalDocs:
        url: cluster-api.md#join-tokens
      operationId: getTokens
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  tokens:
                    items:
                      $ref: '#/components/schemas/Token'
                    type: array
                required:
                  - tokens
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the join tokens
      x-access: administrator
    post:
      externalDocs:
        url: cluster-api.md#join-tokens
      operationId: postTokens
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/TokenRequest'
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Token'
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Create a join token
      x-access: administrator
  /tokens/{token}:
    delete:
      operationId: deleteTokensByToken
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: token
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Revoke a join token by its ID
      x-access: administrator
  /usage:
    get:
      externalDocs:
        url: usage.md#latest-samples
      operationId: getUsage
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  nodes:
                    items:
                      $ref: '#/components/schemas/NodeUsage'
                    type: array
                required:
                  - nodes
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show the latest usage of all nodes
      x-access: administrator
  /users/{user}/reset-totp:
    post:
      externalDocs:
        url: ../operations/second-factor.md#reset-it
      operationId: postUsersByUserResetTotp
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: user
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Remove a user's second factor
      x-access: administrator
  /verification:
    get:
      externalDocs:
        url: ../operations/verify.md
      operationId: getVerification
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  verification:
                    anyOf:
                      - $ref: '#/components/schemas/Verification'
                      - enum:
                          - null
                        nullable: true
                        type: object
                required:
                  - verification
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show this node's latest verification of the cluster
      x-access: administrator
    post:
      operationId: postVerification
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                verification:
                  $ref: '#/components/schemas/NewVerification'
              required:
                - verification
              type: object
        required: true
      responses:
        "202":
          content:
            application/json:
              schema:
                properties:
                  verification:
                    anyOf:
                      - $ref: '#/components/schemas/Verification'
                      - enum:
                          - null
                        nullable: true
                        type: object
                required:
                  - verification
                type: object
          description: Accepted
        default:
          $ref: '#/components/responses/Error'
      summary: Have this node verify the cluster
      x-access: administrator
  /verification/cancel:
    post:
      operationId: postVerificationCancel
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: End this node's verification, which then cleans up
      x-access: administrator
  /volumes/{volume}/copies:
    get:
      operationId: getVolumesByVolumeCopies
      parameters:
        - $ref: '#/components/parameters/Consistency'
        - in: path
          name: volume
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/DiskCopies'
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the copies of a volume
      x-access: administrator
  /volumes/{volume}/copies/{copy}:
    delete:
      operationId: deleteVolumesByVolumeCopiesByCopy
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: volume
          required: true
          schema:
            type: string
        - in: path
          name: copy
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a copy of a volume that is set aside
      x-access: administrator
  /volumes/{volume}/import:
    put:
      externalDocs:
        url: cluster-api.md#imports
      operationId: putVolumesByVolumeImport
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: volume
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                import:
                  $ref: '#/components/schemas/VolumeImport'
              required:
                - import
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  import:
                    $ref: '#/components/schemas/VolumeImport'
                required:
                  - import
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Begin, continue or end the import of a disk into a volume
      x-access: member
  /volumes/{volume}/import/data:
    put:
      externalDocs:
        url: cluster-api.md#imports
      operationId: putVolumesByVolumeImportData
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: volume
          required: true
          schema:
            type: string
        - in: query
          name: pass
          required: false
          schema:
            type: string
      requestBody:
        content:
          application/octet-stream:
            schema:
              format: binary
              type: string
        required: true
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Write data of an imported disk
      x-access: member
  /volumes/{volume}/import/summary:
    post:
      externalDocs:
        url: cluster-api.md#imports
      operationId: postVolumesByVolumeImportSummary
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: volume
          required: true
          schema:
            type: string
        - in: query
          name: pass
          required: false
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              properties:
                ranges:
                  items:
                    $ref: '#/components/schemas/ByteRange'
                  type: array
              required:
                - ranges
              type: object
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  summary:
                    $ref: '#/components/schemas/DiskSummary'
                required:
                  - summary
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: Show what an import has written so far
      x-access: member
  /volumes/{volume}/recover:
    post:
      operationId: postVolumesByVolumeRecover
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: volume
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ServerRecovery'
        required: true
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Give a volume the content of one of its copies
      x-access: administrator
  /webhooks:
    get:
      externalDocs:
        url: events.md#webhooks
      operationId: getWebhooks
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        "200":
          content:
            application/json:
              schema:
                properties:
                  webhooks:
                    items:
                      $ref: '#/components/schemas/Webhook'
                    type: array
                required:
                  - webhooks
                type: object
          description: OK
        default:
          $ref: '#/components/responses/Error'
      summary: List the webhooks
      x-access: administrator
    post:
      externalDocs:
        url: events.md#webhooks
      operationId: postWebhooks
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema:
              properties:
                webhook:
                  $ref: '#/components/schemas/NewWebhook'
              required:
                - webhook
              type: object
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                properties:
                  webhook:
                    $ref: '#/components/schemas/Webhook'
                required:
                  - webhook
                type: object
          description: Created
        default:
          $ref: '#/components/responses/Error'
      summary: Create a webhook
      x-access: administrator
  /webhooks/{webhook}:
    delete:
      operationId: deleteWebhooksByWebhook
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - in: path
          name: webhook
          required: true
          schema:
            type: string
      responses:
        "204":
          description: No Content
        default:
          $ref: '#/components/responses/Error'
      summary: Delete a webhook
      x-access: administrator
components:
  parameters:
    Consistency:
      description: Read the node's own copy of the state, which needs no quorum.
      in: header
      name: X-Kilonova-Consistency
      schema:
        enum:
          - stale
        type: string
    IdempotencyKey:
      description: Send the same key with a request and its retries.
      in: header
      name: Idempotency-Key
      schema:
        type: string
  responses:
    Error:
      content:
        application/json:
          schema:
            additionalProperties:
              $ref: '#/components/schemas/Fault'
            type: object
      description: An error in Nova's format, whose one key names the kind, such as itemNotFound. A 413 has another format.
  schemas:
    AffectedInstance:
      properties:
        id:
          type: string
        name:
          type: string
        why:
          type: string
      required:
        - id
        - name
      type: object
    ApplyPlan:
      properties:
        changes:
          format: int64
          type: integer
        deleted_backups:
          format: int64
          type: integer
        digest:
          type: string
        steps:
          items:
            $ref: '#/components/schemas/Step'
          type: array
        unread_secrets:
          items:
            type: string
          type: array
      required:
        - steps
        - changes
        - deleted_backups
        - unread_secrets
        - digest
      type: object
    ApplyRequest:
      properties:
        delete_backups:
          format: int64
          type: integer
        digest:
          type: string
        dry_run:
          type: boolean
        file:
          type: string
        prune:
          type: boolean
        secrets:
          additionalProperties:
            type: string
          type: object
      required:
        - file
      type: object
    AwaitedNode:
      properties:
        node:
          type: string
        state:
          enum:
            - up
            - down
          type: string
      required:
        - node
        - state
      type: object
    BMC:
      properties:
        address:
          type: string
        ca_cert:
          type: string
        checked:
          description: When the status was recorded.
          format: date-time
          type: string
        delay:
          type: string
        fencing:
          description: The leader is confirming that the host is off, or is powering it off.
          type: boolean
        fingerprint:
          type: string
        power_off:
          type: string
        problem:
          description: Why the BMC cannot be used.
          type: string
        status:
          description: '`on` or `off` for the host''s power, or `unreachable`, `denied`, `wrong_host` or `error`.'
          type: string
        system_uuid:
          type: string
        user:
          type: string
      required:
        - address
        - user
        - system_uuid
        - power_off
        - delay
        - status
        - checked
        - fencing
      type: object
    Backup:
      properties:
        abandoned:
          type: boolean
        copy_of:
          description: The ID of its original on another target.
          type: string
        created:
          format: date-time
          type: string
        damaged:
          description: The last verification found damage.
          type: boolean
        disks:
          items:
            $ref: '#/components/schemas/BackupDisk'
          type: array
        excluded:
          description: The IDs of the volumes that it leaves out, and `swap`.
          items:
            type: string
          type: array
        fault:
          description: Why the backup is in error, or why its last restore failed.
          type: string
        finished:
          format: date-time
          nullable: true
          type: string
        id:
          type: string
        kind:
          description: '`server`, `volume` or `cluster`.'
          enum:
            - server
            - volume
            - cluster
          type: string
        locked_until:
          description: The end of its Object Lock.
          format: date-time
          nullable: true
          type: string
        memory_mib:
          format: int64
          type: integer
        name:
          type: string
        pinned:
          type: boolean
        progress:
          description: Of the backup or the restore, from 0 to 100.
          format: int64
          type: integer
        project_id:
          type: string
        protected_until:
          description: The end of its protection.
          format: date-time
          nullable: true
          type: string
        quiesced:
          description: The guest's file systems were frozen.
          type: boolean
        read_bytes:
          description: What the node read from the disks.
          format: int64
          type: integer
        recoverable_until:
          description: The end of the time to recover it after its deletion.
          format: date-time
          nullable: true
          type: string
        restore_test:
          anyOf:
            - $ref: '#/components/schemas/RestoreTest'
            - enum:
                - null
              nullable: true
              type: object
          description: Null, or its `status` (`queued`, `running`, `passed` or `failed`), `finished` and `message`.
        restores:
          items:
            $ref: '#/components/schemas/RunningRestore'
          type: array
        schedule_id:
          description: Empty for a manual backup.
          type: string
        size_bytes:
          description: The size of all disks.
          format: int64
          type: integer
        source:
          allOf:
            - $ref: '#/components/schemas/BackupSource'
          description: The `id` of what was saved, and its `name` at the time.
        status:
          description: '`creating`, `available`, `restoring`, `deleting` or `error`. Only the list with `status=deleted` has the backups that can be recovered.'
          enum:
            - creating
            - available
            - restoring
            - deleting
            - deleted
            - error
          type: string
        target_id:
          type: string
        unreadable:
          description: The last verification could not read the backup.
          type: boolean
        uploaded_bytes:
          description: What the node wrote to the target.
          format: int64
          type: integer
        vcpus:
          format: int64
          type: integer
        verified:
          format: date-time
          nullable: true
          type: string
        verifying:
          description: A requested verification is pending.
          type: boolean
        volumes_gib:
          items:
            format: int64
            type: integer
          type: array
        waiting:
          description: Why a backup has not begun.
          type: string
      required:
        - id
        - name
        - kind
        - project_id
        - target_id
        - schedule_id
        - source
        - size_bytes
        - read_bytes
        - uploaded_bytes
        - quiesced
        - disks
        - created
        - finished
        - verified
        - status
        - progress
        - waiting
        - fault
        - verifying
        - damaged
        - unreadable
        - abandoned
        - protected_until
        - locked_until
        - recoverable_until
        - copy_of
        - excluded
        - restore_test
      type: object
    BackupCoverage:
      properties:
        days:
          format: int64
          type: integer
        missing:
          format: int64
          type: integer
        servers:
          format: int64
          type: integer
        without_backup:
          items:
            $ref: '#/components/schemas/ServerWithoutBackup'
          type: array
      required:
        - days
        - servers
        - missing
        - without_backup
      type: object
    BackupDisk:
      properties:
        name:
          type: string
        size_bytes:
          format: int64
          type: integer
      required:
        - name
        - size_bytes
      type: object
    BackupFile:
      properties:
        filesystem:
          $ref: '#/components/schemas/BackupFileSystem'
        mode:
          type: string
        modified:
          format: date-time
          nullable: true
          type: string
        name:
          type: string
        path:
          type: string
        size_bytes:
          format: int64
          type: integer
        target:
          type: string
        type:
          enum:
            - filesystem
            - folder
            - file
            - link
            - other
          type: string
      required:
        - name
        - path
        - type
        - size_bytes
        - mode
        - modified
      type: object
    BackupFileSystem:
      properties:
        disk:
          type: string
        label:
          type: string
        problem:
          type: string
        type:
          type: string
      required:
        - type
        - label
        - disk
        - problem
      type: object
    BackupFiles:
      properties:
        entries:
          items:
            $ref: '#/components/schemas/BackupFile'
          type: array
        file:
          $ref: '#/components/schemas/BackupFile'
        read_bytes:
          format: int64
          type: integer
      required:
        - file
        - entries
        - read_bytes
      type: object
    BackupKeep:
      properties:
        daily:
          format: int64
          type: integer
        hourly:
          format: int64
          type: integer
        last:
          format: int64
          type: integer
        monthly:
          format: int64
          type: integer
        weekly:
          format: int64
          type: integer
        yearly:
          format: int64
          type: integer
      required:
        - last
        - daily
        - weekly
        - monthly
        - hourly
        - yearly
      type: object
    BackupProtection:
      properties:
        seconds:
          format: int64
          type: integer
      required:
        - seconds
      type: object
    BackupS3:
      properties:
        access_key:
          type: string
        ca_cert:
          type: string
        proxy:
          type: string
        region:
          type: string
        secret_key:
          type: string
        url:
          type: string
        virtual_hosted:
          type: boolean
      type: object
    BackupSchedule:
      properties:
        all_projects:
          type: boolean
        cluster:
          type: boolean
        copy_from:
          description: The target whose backups it copies.
          type: string
        created:
          format: date-time
          type: string
        enabled:
          description: The default is true.
          type: boolean
        exclude:
          description: What each backup leaves out. `[]` clears it.
          items:
            type: string
          type: array
        expire_orphaned_seconds:
          description: All backups of a deleted server or volume are deleted once its last one is this old. 0 keeps that one.
          format: int64
          type: integer
        handovers:
          description: It only holds the last backups of the project's handovers.
          type: boolean
        id:
          type: string
        keep:
          allOf:
            - $ref: '#/components/schemas/BackupKeep'
          description: 'The [retention](backups.md#retention): `last`, `hourly`, `daily`, `weekly`, `monthly` and `yearly`. Unless the schedule is managed, their sum must be from 1 to 100.'
        last_fault:
          description: The first failure since the last run or retry began, and how many there were.
          type: string
        last_run:
          format: date-time
          nullable: true
          type: string
        managed:
          description: An administrator created it. Members get 403 when they change or run it.
          type: boolean
        name:
          description: Unique in the project.
          type: string
        next_retry:
          description: When the failed backups of the last run are tried again, or null.
          format: date-time
          nullable: true
          type: string
        next_run:
          format: date-time
          nullable: true
          type: string
        obstacle:
          type: string
        project:
          type: boolean
        project_id:
          description: The default is the server's project, or else the token's. It is empty for all projects and for the cluster state. Only POST sets it.
          type: string
        protect_seconds:
          description: The protection of each backup. 0 clears it.
          format: int64
          type: integer
        running:
          description: The last run has yet to request some of its backups.
          type: boolean
        schedule:
          description: '[The times](backups.md#times).'
          type: string
        server:
          type: string
        skip_freeze:
          description: The file systems of guests are not frozen, unless an image requires it.
          type: boolean
        tag:
          type: string
        target_id:
          description: Without one, the schedule gets the target that is the default at its creation. Requests may also call it `target`.
          type: string
        test_every_seconds:
          description: The time between runs with restore tests, which only administrators set. 0 clears it.
          format: int64
          type: integer
        time_zone:
          description: A zone such as `Europe/Berlin`. The default is `UTC`.
          type: string
        warning:
          type: string
      required:
        - id
        - name
        - project_id
        - target_id
        - schedule
        - time_zone
        - keep
        - enabled
        - managed
        - running
        - next_run
        - next_retry
        - last_run
        - last_fault
        - created
      type: object
    BackupScheduleRequest:
      properties:
        all_projects:
          type: boolean
        cluster:
          type: boolean
        copy_from:
          type: string
        enabled:
          type: boolean
        exclude:
          items:
            type: string
          type: array
        expire_orphaned_seconds:
          format: int64
          type: integer
        keep:
          additionalProperties:
            format: int64
            type: integer
          type: object
        name:
          type: string
        project:
          type: boolean
        project_id:
          type: string
        protect_seconds:
          format: int64
          type: integer
        schedule:
          type: string
        server:
          type: string
        skip_freeze:
          type: boolean
        tag:
          type: string
        target:
          type: string
        target_id:
          type: string
        test_every_seconds:
          format: int64
          type: integer
        time_zone:
          type: string
      type: object
    BackupSource:
      properties:
        id:
          type: string
        name:
          type: string
      required:
        - id
        - name
      type: object
    BackupTarget:
      properties:
        adopted:
          type: boolean
        bandwidth_limit:
          description: Bytes per second for each node, at least 131072, or 0 for none.
          format: int64
          type: integer
        collect_fault:
          description: Why the last garbage collection failed.
          type: string
        collecting:
          description: A requested garbage collection is pending.
          type: boolean
        collector:
          description: The node that verifies and collects garbage.
          type: string
        created:
          format: date-time
          type: string
        days:
          items:
            $ref: '#/components/schemas/BackupTargetDay'
          type: array
        default:
          description: Backups go here unless they name a target.
          type: boolean
        dir:
          description: An absolute path, for a directory.
          type: string
        fault:
          description: The reason for the status `error`.
          type: string
        id:
          type: string
        ignore_takeovers:
          description: The cluster that writes to the target [cannot stop servers here](../operations/second-site.md#after-an-attack).
          type: boolean
        keep_deleted_seconds:
          description: How long a deleted backup can be [recovered](../operations/backups.md#protect-backups). The default is 7 days, and 0 keeps none. In a request, -1 restores the default.
          format: int64
          type: integer
        last_collected:
          description: When a garbage collection last ran.
          format: date-time
          nullable: true
          type: string
        last_verified:
          description: When a verification last ran.
          format: date-time
          nullable: true
          type: string
        lock_fault:
          description: Why a protected backup is not locked.
          type: string
        may_hold_cluster_state:
          description: The target was added through the local socket. Others refuse backups of the kind `cluster` with 403.
          type: boolean
        name:
          description: Unique.
          type: string
        object_lock:
          description: Protected backups are locked in the bucket.
          type: boolean
        read_only:
          description: Read another cluster's repository. Such a target is never the default, and refuses new backups, schedules, deletions and collections with 409. `adopt` makes it writable. Only POST sets it.
          type: boolean
        recovery_key:
          description: Sent together with `adopt` or `read_only`. Only the response to POST shows it. Only POST sets it.
          type: string
        repository_id:
          type: string
        s3:
          allOf:
            - $ref: '#/components/schemas/BackupS3'
          description: '[`url`](../operations/backups.md#targets-in-s3), `region`, `access_key`, `virtual_hosted` and `proxy`, whose password is hidden. Requests also have `secret_key` and `ca_cert` (PEM, at most 384 KiB), which are never shown. A new `url` needs `virtual_hosted` again.'
        status:
          description: '`degraded` if `collect_fault`, `lock_fault` or `verify_fault` is set.'
          enum:
            - available
            - degraded
            - error
          type: string
        stored_bytes:
          description: The size at the last garbage collection, plus later uploads.
          format: int64
          type: integer
        verify_days:
          description: The interval of automatic verification, up to 3650, or 0 for off. The default is 30, and 0 for a read-only target.
          format: int64
          type: integer
        verify_fault:
          description: Why a verification could not read a backup, until all such backups are read or deleted.
          type: string
        verifying:
          description: A requested verification is pending.
          type: boolean
        waiting_bytes:
          description: The unused data that the last garbage collection kept. `POST .../collect?now=true` deletes it without the day of waiting.
          format: int64
          type: integer
        warning:
          description: Set if the bucket keeps old versions.
          type: string
      required:
        - id
        - name
        - default
        - may_hold_cluster_state
        - status
        - fault
        - stored_bytes
        - collector
        - verifying
        - collecting
        - collect_fault
        - last_verified
        - last_collected
        - created
        - read_only
        - verify_days
        - verify_fault
        - waiting_bytes
        - warning
        - lock_fault
        - keep_deleted_seconds
        - object_lock
        - bandwidth_limit
        - ignore_takeovers
      type: object
    BackupTargetDay:
      properties:
        date:
          type: string
        kept_bytes:
          format: int64
          type: integer
        sent_bytes:
          format: int64
          type: integer
      required:
        - date
        - sent_bytes
        - kept_bytes
      type: object
    BackupTargetRequest:
      properties:
        adopt:
          description: Take the repository over from another cluster.
          type: boolean
        bandwidth_limit:
          format: int64
          type: integer
        default:
          type: boolean
        dir:
          type: string
        for_copies_of:
          description: A target whose recovery key the new one gets. Only POST sets it.
          type: string
        ignore_takeovers:
          type: boolean
        keep_deleted_seconds:
          format: int64
          type: integer
        name:
          type: string
        object_lock:
          type: boolean
        read_only:
          type: boolean
        recovery_key:
          type: string
        s3:
          $ref: '#/components/schemas/BackupS3'
        shared:
          description: Another cluster gets the recovery key, so the target never holds this cluster's state, even if root adds it. Only POST sets it.
          type: boolean
        skip_takeover_check:
          type: boolean
        verify_days:
          format: int64
          type: integer
      type: object
    BackupTargetSummary:
      properties:
        default:
          type: boolean
        id:
          type: string
        keep_deleted_seconds:
          format: int64
          type: integer
        name:
          type: string
        read_only:
          type: boolean
        status:
          type: string
      required:
        - id
        - name
        - default
        - read_only
        - status
        - keep_deleted_seconds
      type: object
    Backups:
      properties:
        backups:
          items:
            $ref: '#/components/schemas/Backup'
          type: array
        next_marker:
          type: string
      required:
        - backups
      type: object
    ByteRange:
      properties:
        length:
          format: int64
          type: integer
        offset:
          format: int64
          type: integer
      required:
        - offset
        - length
      type: object
    CPUModels:
      properties:
        best:
          description: The common [CPU model](../operations/cpu-models.md) with the most features.
          type: string
        models:
          description: All common models, best first.
          items:
            type: string
          type: array
        warnings:
          description: Differences between the nodes that prevent live migration with any model.
          items:
            type: string
          type: array
      required:
        - best
        - models
        - warnings
      type: object
    Capacity:
      properties:
        id:
          type: string
        kind:
          enum:
            - cluster
            - node
            - project
            - pool
          type: string
        name:
          type: string
        resources:
          items:
            $ref: '#/components/schemas/CapacityResource'
          type: array
        step:
          format: int64
          type: integer
        times:
          items:
            format: int64
            type: integer
          type: array
      required:
        - kind
        - step
        - times
        - resources
        - id
        - name
      type: object
    CapacityResource:
      properties:
        limit:
          description: The capacity or the quota; null if there is none or it is unknown.
          nullable: true
          type: number
        name:
          type: string
        trend:
          $ref: '#/components/schemas/Trend'
        unit:
          enum:
            - count
            - bytes
            - share
          type: string
        used:
          description: The present value; null if it is unknown.
          nullable: true
          type: number
        values:
          description: The average of each step; null for a gap.
          items:
            nullable: true
            type: number
          type: array
      required:
        - name
        - unit
        - used
        - limit
        - values
        - trend
      type: object
    Cause:
      properties:
        code:
          type: string
        command:
          type: string
        cure:
          type: string
        figure:
          type: number
        message:
          type: string
        neighbors:
          items:
            $ref: '#/components/schemas/Neighbor'
          type: array
        unit:
          type: string
      required:
        - code
        - figure
        - unit
        - message
        - cure
      type: object
    Cell:
      properties:
        dedicated_cpus:
          type: string
        free_cpus:
          type: string
        huge_pages:
          items:
            $ref: '#/components/schemas/HugePages'
          type: array
        id:
          format: int64
          type: integer
        memory_mib:
          format: int64
          type: integer
        shared_cpus:
          type: string
      required:
        - id
        - memory_mib
        - shared_cpus
        - dedicated_cpus
        - free_cpus
        - huge_pages
      type: object
    CephNode:
      properties:
        addresses:
          description: The addresses that Ceph sees of it.
          items:
            type: string
          nullable: true
          type: array
        fence:
          description: 'The [state of its fence](../design/leases.md#fencing-in-ceph): `required`, `adding`, `active`, `lifting` or empty.'
          type: string
        fenced_since:
          format: date-time
          nullable: true
          type: string
        id:
          type: string
        name:
          type: string
        problem:
          description: Why it cannot be fenced or unfenced, or has no address.
          type: string
        reaches:
          description: Its guests can use the pool.
          type: boolean
        removed:
          description: It is no longer a member, and is listed because it is fenced.
          type: boolean
      required:
        - id
        - name
        - removed
        - reaches
        - addresses
        - fence
        - fenced_since
        - problem
      type: object
    CephPool:
      properties:
        created:
          format: date-time
          type: string
        data_pool:
          type: string
        fsid:
          type: string
        id:
          type: string
        monitors:
          items:
            type: string
          type: array
        name:
          type: string
        namespace:
          type: string
        nodes:
          items:
            $ref: '#/components/schemas/CephNode'
          type: array
        pool:
          type: string
        user:
          type: string
      required:
        - id
        - name
        - monitors
        - pool
        - user
        - fsid
        - created
        - nodes
        - namespace
        - data_pool
      type: object
    CephPoolChange:
      properties:
        data_pool:
          type: string
        key:
          type: string
        monitors:
          items:
            type: string
          type: array
        name:
          type: string
        namespace:
          type: string
        pool:
          type: string
        user:
          type: string
      type: object
    Certificate:
      properties:
        expires:
          format: date-time
          type: string
        fingerprint:
          description: The SHA-256 of the certificate.
          type: string
        installed:
          format: date-time
          type: string
        issuer:
          type: string
        names:
          items:
            type: string
          type: array
        nodes_down:
          description: The nodes that serve it once they are back.
          items:
            type: string
          type: array
        warnings:
          items:
            type: string
          type: array
      required:
        - names
        - issuer
        - expires
        - fingerprint
        - installed
        - nodes_down
      type: object
    Check:
      properties:
        damaged:
          $ref: '#/components/schemas/Sample'
        failover:
          $ref: '#/components/schemas/Failover'
        lost_volumes:
          $ref: '#/components/schemas/Sample'
        nodes:
          description: What would happen if each node died now.
          items:
            $ref: '#/components/schemas/Forecast'
          type: array
        replicas:
          description: '`asked`: servers that ask for a replica. `current`: those that have a current one.'
          properties:
            asked:
              format: int64
              type: integer
            current:
              format: int64
              type: integer
          required:
            - asked
            - current
          type: object
        reserve:
          description: '`nodes`: how many node failures capacity is reserved for. `kept`: whether that capacity is free.'
          properties:
            kept:
              type: boolean
            nodes:
              format: int64
              type: integer
          required:
            - nodes
            - kept
          type: object
        storage:
          description: The present [storage alerts](../operations/pools.md#alerts).
          items:
            $ref: '#/components/schemas/StorageAlert'
          type: array
        third_copies:
          description: The same for servers that ask for three copies. It is absent if none does.
          properties:
            asked:
              format: int64
              type: integer
            current:
              format: int64
              type: integer
          required:
            - asked
            - current
          type: object
        volumes:
          description: '`asked`: detached volumes that ask for a second copy. `copied`: those that have one. `failed`: those whose copy failed, with the reasons.'
          properties:
            asked:
              format: int64
              type: integer
            copied:
              format: int64
              type: integer
            failed:
              $ref: '#/components/schemas/Sample'
          required:
            - asked
            - copied
            - failed
          type: object
        zones:
          items:
            $ref: '#/components/schemas/ZoneStatus'
          type: array
      required:
        - nodes
        - reserve
        - replicas
        - volumes
        - damaged
        - lost_volumes
        - failover
        - storage
      type: object
    Concerned:
      properties:
        after:
          type: string
        before:
          type: string
        count:
          format: int64
          type: integer
        first:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        type:
          type: string
      required:
        - type
        - count
        - first
      type: object
    CopyEstimate:
      properties:
        bytes:
          format: int64
          type: integer
        limit:
          type: string
        seconds:
          format: int64
          type: integer
        text:
          type: string
      required:
        - bytes
        - text
      type: object
    DataLoss:
      properties:
        outcome:
          enum:
            - failover
            - intact
            - restore
            - partial
            - lost
          type: string
        since:
          format: date-time
          type: string
      required:
        - outcome
      type: object
    Decision:
      properties:
        at:
          description: The time of the decision.
          format: date-time
          type: string
        considered:
          description: The number of nodes examined.
          format: int64
          type: integer
        node:
          description: The chosen node; omitted if none fits.
          type: string
        node_name:
          type: string
        reasons:
          description: Why individual nodes did not fit.
          items:
            type: string
          type: array
        removed:
          description: For each `filter`, the number of `nodes` that it excluded.
          items:
            $ref: '#/components/schemas/FilterCount'
          type: array
        scores:
          description: The `score` that each `weigher` gave the chosen node.
          items:
            $ref: '#/components/schemas/Score'
          type: array
      required:
        - at
        - considered
      type: object
    DeviceSelection:
      properties:
        addresses:
          items:
            type: string
          type: array
        alias:
          type: string
        id:
          type: string
        max_per_gpu:
          format: int64
          type: integer
        mediated_type:
          type: string
        node:
          type: string
        physical_network:
          type: string
      type: object
    Devices:
      properties:
        boot_order:
          description: This and the CPU and clock [settings](guest-hardware.md#change-a-servers-hardware) can be `default`.
          type: string
        cdrom_bus:
          type: string
        cpu_flags:
          type: string
        cpu_topology:
          type: string
        disk_bus:
          type: string
        firmware:
          description: '`bios` or `uefi`.'
          type: string
        nested:
          type: string
        nic_model:
          type: string
        scsi_model:
          type: string
        secure_boot:
          description: '`on` or `off`.'
          type: string
        time_zone:
          type: string
      type: object
    DiskBackup:
      properties:
        backup_id:
          type: string
        data_time:
          format: date-time
          type: string
        volume:
          $ref: '#/components/schemas/Ref'
      required:
        - backup_id
        - data_time
      type: object
    DiskCopies:
      properties:
        backup:
          $ref: '#/components/schemas/DiskBackup'
        copies:
          items:
            $ref: '#/components/schemas/DiskCopy'
          type: array
        fault:
          description: Why the last recovery failed.
          type: string
        problem:
          type: string
        recovering:
          description: The copy that is being checked and put in place.
          type: string
        set_aside:
          items:
            $ref: '#/components/schemas/DiskCopy'
          type: array
      required:
        - copies
      type: object
    DiskCopy:
      properties:
        abandoned:
          type: boolean
        consistent_at:
          description: When the copy last had every write; null if it is incomplete.
          format: date-time
          nullable: true
          type: string
        expires_at:
          format: date-time
          type: string
        id:
          description: '`primary`, `replica`, or the number of a kept copy.'
          type: string
        missing_volumes:
          description: The volumes that were attached later, which a recovery from this copy detaches.
          items:
            type: string
          type: array
        node:
          type: string
        node_up:
          type: boolean
        note:
          type: string
        pinned:
          description: Whether it stays until it is discarded.
          type: boolean
        state:
          enum:
            - current
            - outdated
            - incomplete
            - changed
            - damaged
            - unavailable
            - set-aside
          type: string
      required:
        - id
        - node
        - node_up
        - state
        - consistent_at
        - pinned
      type: object
    DiskMove:
      properties:
        bytes_per_second:
          format: int64
          type: integer
        copied_bytes:
          format: int64
          type: integer
        created:
          format: date-time
          type: string
        disk:
          description: '`root`, `ephemeral`, `swap`, or the name or ID of a volume.'
          type: string
        fault:
          type: string
        finished:
          format: date-time
          type: string
        from:
          type: string
        id:
          type: string
        progress:
          description: In per cent.
          format: int64
          type: integer
        server_id:
          type: string
        server_name:
          type: string
        size_gib:
          format: int64
          type: integer
        status:
          description: '`queued`, `copying`, `switching`, `done`, `failed` or `cancelled`.'
          type: string
        to:
          type: string
        total_bytes:
          format: int64
          type: integer
        volume_id:
          description: The volume that has the data after the move.
          type: string
      required:
        - id
        - server_id
        - server_name
        - disk
        - volume_id
        - from
        - to
        - size_gib
        - status
        - progress
        - copied_bytes
        - total_bytes
        - bytes_per_second
        - fault
        - created
      type: object
    DiskMoves:
      properties:
        disk_moves:
          items:
            $ref: '#/components/schemas/DiskMove'
          type: array
        warning:
          type: string
      required:
        - disk_moves
      type: object
    DiskStatus:
      properties:
        cluster_loss:
          $ref: '#/components/schemas/DataLoss'
        condition:
          type: string
        disposable:
          type: boolean
        host_loss:
          $ref: '#/components/schemas/DataLoss'
        id:
          type: string
        last_backup:
          format: date-time
          nullable: true
          type: string
        name:
          type: string
        next_backup:
          format: date-time
          nullable: true
          type: string
        off_site_copy:
          format: date-time
          nullable: true
          type: string
      required:
        - condition
        - disposable
        - last_backup
        - off_site_copy
        - next_backup
        - host_loss
        - cluster_loss
      type: object
    DiskSummary:
      properties:
        data:
          items:
            $ref: '#/components/schemas/ByteRange'
          type: array
        hashes:
          format: byte
          type: string
      type: object
    DownloadLink:
      properties:
        expires:
          format: date-time
          type: string
        url:
          type: string
      required:
        - url
        - expires
      type: object
    Drain:
      properties:
        blocker_types:
          additionalProperties:
            type: string
          type: object
        blockers:
          description: Up to 50 stuck items, each with its ID and the reason.
          items:
            type: string
          type: array
        busy:
          description: How many stuck servers only wait for another operation to finish.
          format: int64
          type: integer
        cold:
          description: Whether cold moves are allowed.
          type: boolean
        left:
          description: Servers that still have something on the node.
          format: int64
          type: integer
        moving:
          description: How many servers are moving.
          format: int64
          type: integer
        recovering:
          format: int64
          type: integer
        recovering_stuck:
          format: int64
          type: integer
        replica_instances:
          description: Up to 1,000 servers whose replicas still have to leave.
          items:
            type: string
          type: array
        replicas:
          description: Replicas that still have to leave.
          format: int64
          type: integer
        replicas_stuck:
          description: How many replicas cannot leave now.
          format: int64
          type: integer
        stuck:
          description: How many servers cannot move now.
          format: int64
          type: integer
        volumes:
          description: Detached volumes, second copies and snapshots on the node.
          format: int64
          type: integer
        volumes_stuck:
          description: How many of `volumes` cannot leave now.
          format: int64
          type: integer
      required:
        - left
        - moving
        - stuck
        - busy
        - blockers
        - replicas
        - replicas_stuck
        - replica_instances
        - volumes
        - volumes_stuck
        - recovering
        - recovering_stuck
        - cold
      type: object
    DrainPlan:
      properties:
        estimate:
          $ref: '#/components/schemas/CopyEstimate'
        refusal:
          type: string
        steps:
          items:
            $ref: '#/components/schemas/DrainStep'
          type: array
      required:
        - steps
        - refusal
        - estimate
      type: object
    DrainRequest:
      properties:
        cold:
          type: boolean
        force:
          type: boolean
      type: object
    DrainStep:
      properties:
        id:
          type: string
        kind:
          type: string
        name:
          type: string
        note:
          type: string
        problem:
          type: string
        to:
          type: string
      required:
        - kind
        - id
        - name
        - to
        - note
        - problem
      type: object
    DrillEnd:
      properties:
        left:
          format: int64
          type: integer
        project_id:
          type: string
      required:
        - project_id
        - left
      type: object
    DryRun:
      properties:
        needs:
          additionalProperties:
            format: int64
            type: integer
          description: What an accepted request would take of the quotas of the token's project, by their names.
          type: object
        refusal:
          description: Why the request would be refused, in plain words. It is absent if the request would be accepted.
          type: string
        remedy:
          $ref: '#/components/schemas/Remedy'
      type: object
    Event:
      properties:
        action:
          type: string
        cause:
          type: string
        changes:
          items:
            $ref: '#/components/schemas/EventChange'
          type: array
        details:
          type: string
        id:
          format: int64
          type: integer
        message:
          type: string
        node:
          type: string
        object:
          $ref: '#/components/schemas/EventRef'
        project:
          $ref: '#/components/schemas/EventRef'
        request_id:
          type: string
        result:
          enum:
            - succeeded
            - failed
          type: string
        sentence:
          type: string
        servers:
          items:
            type: string
          type: array
        source:
          type: string
        time:
          format: date-time
          type: string
        user:
          $ref: '#/components/schemas/EventRef'
      required:
        - id
        - time
        - action
        - result
        - sentence
      type: object
    EventChange:
      properties:
        field:
          type: string
        new:
          type: string
        old:
          type: string
      required:
        - field
      type: object
    EventRef:
      properties:
        id:
          type: string
        name:
          type: string
        type:
          type: string
      required:
        - id
        - name
      type: object
    Events:
      properties:
        dropped:
          type: boolean
        earlier:
          items:
            $ref: '#/components/schemas/Event'
          type: array
        events:
          items:
            $ref: '#/components/schemas/Event'
          type: array
        last_id:
          format: int64
          type: integer
      required:
        - events
        - last_id
      type: object
    ExecRequest:
      properties:
        command:
          description: The program and its arguments.
          items:
            type: string
          type: array
        stdin:
          description: Standard input, in Base64.
          format: byte
          type: string
        timeout_seconds:
          description: 'How long to wait: 60 by default, and at most 300.'
          format: int64
          type: integer
      required:
        - command
      type: object
    ExecResult:
      properties:
        exit_code:
          description: The program's status, 128 plus the number of the signal that ended it, or -1 after a timeout.
          format: int64
          type: integer
        stderr:
          description: Standard error, in Base64.
          format: byte
          type: string
        stdout:
          description: Standard output, in Base64.
          format: byte
          type: string
        timed_out:
          description: Whether the program is still running. The output is then empty.
          type: boolean
        truncated:
          description: Whether a stream was cut off after 1 MiB.
          type: boolean
      required:
        - exit_code
        - stdout
        - stderr
        - truncated
        - timed_out
      type: object
    Failover:
      properties:
        awaited:
          description: The nodes that are awaited after a cold start, until `wait_ends`.
          items:
            type: string
          type: array
        paused:
          type: boolean
        paused_at:
          format: date-time
          type: string
        reason:
          type: string
        stranded:
          description: Dead nodes whose HA servers fail over only after `confirm-dead`.
          items:
            type: string
          type: array
        unconfirmed:
          description: The nodes that have yet to confirm the [pause](../operations/high-availability.md#pause-failover).
          items:
            type: string
          type: array
        wait_ends:
          format: date-time
          type: string
      required:
        - paused
        - unconfirmed
        - awaited
        - stranded
      type: object
    FailoverPauseRequest:
      properties:
        reason:
          type: string
      type: object
    Fault:
      properties:
        code:
          format: int64
          type: integer
        message:
          type: string
        title:
          type: string
      required:
        - code
        - message
      type: object
    FilterCount:
      properties:
        filter:
          type: string
        nodes:
          format: int64
          type: integer
      required:
        - filter
        - nodes
      type: object
    Finding:
      properties:
        check:
          type: string
        cure:
          type: string
        detail:
          type: string
        result:
          type: string
        subject:
          type: string
      required:
        - check
        - subject
        - result
        - detail
      type: object
    FirstServer:
      properties:
        server_id:
          description: Empty if the request asks for the ID of the reservation.
          type: string
      required:
        - server_id
      type: object
    Forecast:
      properties:
        cannot_fail_over:
          allOf:
            - $ref: '#/components/schemas/Sample'
          description: Servers that ask for high availability but cannot fail over, with the reasons.
        no_capacity:
          allOf:
            - $ref: '#/components/schemas/Sample'
          description: Servers that should fail over, but that no node has capacity for.
        node:
          description: The node's name.
          type: string
        quorum:
          description: Whether the other nodes would keep the quorum.
          type: boolean
        replicas:
          description: The number of current replicas that the node holds for other nodes.
          format: int64
          type: integer
        restarted:
          description: The number of servers that would fail over.
          format: int64
          type: integer
        waiting:
          description: The number of servers that would wait for the node.
          format: int64
          type: integer
      required:
        - node
        - restarted
        - no_capacity
        - cannot_fail_over
        - waiting
        - replicas
        - quorum
      type: object
    Found:
      properties:
        address:
          type: string
        id:
          type: string
        name:
          type: string
        project:
          $ref: '#/components/schemas/Ref'
        type:
          type: string
      required:
        - type
        - id
        - name
      type: object
    HandOver:
      properties:
        force:
          type: boolean
        max_age_seconds:
          format: int64
          type: integer
        reverse:
          type: boolean
        servers:
          items:
            type: string
          type: array
        standby_target:
          type: string
        target:
          type: string
      type: object
    HandedOver:
      properties:
        backups:
          items:
            type: string
          type: array
        code:
          type: string
        fault:
          type: string
        recorded:
          type: boolean
        running:
          format: int64
          type: integer
        servers:
          items:
            type: string
          type: array
        status:
          type: string
      required:
        - servers
        - running
      type: object
    HostDevice:
      properties:
        address:
          type: string
        alias:
          type: string
        cell:
          format: int64
          nullable: true
          type: integer
        companions:
          items:
            type: string
          type: array
        id:
          type: string
        iommu_group:
          format: int64
          nullable: true
          type: integer
        kept_for:
          type: string
        max_per_gpu:
          format: int64
          type: integer
        mediated_type:
          type: string
        mediated_types:
          items:
            $ref: '#/components/schemas/MediatedType'
          type: array
        name:
          type: string
        node:
          type: string
        parent:
          type: string
        physical_network:
          type: string
        problem:
          type: string
        servers:
          items:
            type: string
          type: array
        status:
          type: string
      required:
        - node
        - address
        - id
        - name
        - cell
        - iommu_group
        - parent
        - companions
        - mediated_types
        - alias
        - mediated_type
        - physical_network
        - status
        - problem
        - servers
      type: object
    HostDisk:
      properties:
        device:
          type: string
        health:
          description: '`ok`, `warning`, `failing` or `unknown`.'
          type: string
        health_detail:
          type: string
        model:
          type: string
        pools:
          items:
            type: string
          type: array
        serial:
          type: string
        size_bytes:
          format: int64
          type: integer
        type:
          description: '`hdd`, `ssd` or `nvme`.'
          type: string
        use:
          description: '`system`, `pool`, `holder`, `partitions`, `signature` or `empty`.'
          type: string
        use_detail:
          type: string
      required:
        - device
        - model
        - serial
        - size_bytes
        - type
        - use
        - use_detail
        - pools
        - health
        - health_detail
      type: object
    HostHardware:
      properties:
        cells:
          items:
            $ref: '#/components/schemas/Cell'
          type: array
        devices:
          items:
            $ref: '#/components/schemas/HostDevice'
          type: array
      required:
        - cells
        - devices
      type: object
    HostLoss:
      properties:
        outcomes:
          additionalProperties:
            format: int64
            type: integer
          type: object
        quorum:
          type: boolean
        servers:
          items:
            $ref: '#/components/schemas/ServerLoss'
          type: array
        text:
          type: string
      required:
        - quorum
        - text
        - outcomes
        - servers
      type: object
    HostRecoveryKey:
      properties:
        key:
          type: string
        node:
          type: string
        removed:
          type: boolean
      required:
        - node
        - key
      type: object
    HostShutdown:
      properties:
        waits_for:
          description: What the host waits for; empty when it may go down.
          type: string
      required:
        - waits_for
      type: object
    HostSystem:
      properties:
        booted_at:
          format: date-time
          type: string
        kernel:
          type: string
        links:
          items:
            $ref: '#/components/schemas/Link'
          type: array
        lists_from:
          description: When the package lists last changed; null if the host has none.
          format: date-time
          nullable: true
          type: string
        os:
          type: string
        outdated:
          $ref: '#/components/schemas/Outdated'
        reboot_reasons:
          description: Why installed updates need a reboot; empty if none does.
          items:
            type: string
          type: array
        updates:
          items:
            $ref: '#/components/schemas/Update'
          type: array
        updates_error:
          description: Why the pending updates are unknown.
          type: string
      required:
        - os
        - kernel
        - booted_at
        - reboot_reasons
        - outdated
        - updates
        - updates_error
        - lists_from
        - links
      type: object
    HugePages:
      properties:
        free:
          format: int64
          type: integer
        size_kib:
          format: int64
          type: integer
        total:
          format: int64
          type: integer
      required:
        - size_kib
        - total
        - free
      type: object
    ISCSILogin:
      properties:
        initiator_as_user:
          description: Each host's iSCSI name is its CHAP user, in place of `user`.
          type: boolean
        password:
          type: string
        portals:
          items:
            type: string
          type: array
        user:
          type: string
      required:
        - portals
      type: object
    ISCSIPortal:
      properties:
        address:
          type: string
        initiator_as_user:
          type: boolean
        user:
          type: string
      required:
        - address
        - user
      type: object
    ImportDisk:
      properties:
        bus:
          type: string
        bytes:
          format: int64
          type: integer
        file:
          type: string
      required:
        - file
        - bytes
        - bus
      type: object
    ImportJob:
      properties:
        fault:
          type: string
        finished:
          format: date-time
          type: string
        id:
          type: string
        machines:
          items:
            $ref: '#/components/schemas/ImportJobMachine'
          type: array
        node:
          type: string
        order:
          $ref: '#/components/schemas/ImportOrder'
        project:
          $ref: '#/components/schemas/Ref'
        started:
          format: date-time
          type: string
        status:
          description: '`running`, `cancelling`, `succeeded`, `failed` or `cancelled`.'
          type: string
      required:
        - id
        - project
        - node
        - order
        - status
        - fault
        - machines
        - started
      type: object
    ImportJobMachine:
      properties:
        id:
          type: string
        message:
          type: string
        name:
          type: string
        progress:
          description: Per cent of the step that the message names.
          format: int64
          type: integer
        server_id:
          type: string
        status:
          description: '`waiting`, `running`, `succeeded`, `failed` or `cancelled`.'
          type: string
      required:
        - id
        - name
        - status
        - message
        - progress
        - server_id
      type: object
    ImportNIC:
      properties:
        link_down:
          type: boolean
        mac:
          type: string
        model:
          type: string
        network:
          type: string
      required:
        - mac
        - network
        - link_down
      type: object
    ImportOrder:
      properties:
        convert:
          type: boolean
        machines:
          description: A preview without them lists all machines.
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        networks:
          additionalProperties:
            type: string
          description: The network for each network's name at the source.
          type: object
        no_port_security:
          type: boolean
        no_start:
          type: boolean
        pool:
          type: string
        security_group:
          type: string
        source:
          $ref: '#/components/schemas/ImportSource'
        warm:
          type: boolean
      required:
        - source
      type: object
    ImportPlan:
      properties:
        boot_disks:
          format: int64
          type: integer
        disk_properties:
          items:
            additionalProperties:
              type: string
            type: object
          type: array
        disks:
          items:
            $ref: '#/components/schemas/ImportDisk'
          type: array
        flavor:
          type: string
        id:
          type: string
        kept:
          items:
            type: string
          type: array
        memory_mib:
          format: int64
          type: integer
        name:
          type: string
        nics:
          items:
            $ref: '#/components/schemas/ImportNIC'
          type: array
        properties:
          additionalProperties:
            type: string
          type: object
        refusals:
          items:
            type: string
          type: array
        vcpus:
          format: int64
          type: integer
        warnings:
          items:
            type: string
          type: array
      required:
        - id
        - name
        - flavor
        - vcpus
        - memory_mib
        - properties
        - disks
        - nics
        - boot_disks
        - warnings
        - refusals
        - disk_properties
        - kept
      type: object
    ImportPreview:
      properties:
        machines:
          items:
            $ref: '#/components/schemas/SourceMachine'
          type: array
        thumbprint:
          description: It is set if the certificate is not trusted. The password has then not been sent.
          type: string
      required:
        - machines
      type: object
    ImportSource:
      properties:
        password:
          description: It is never stored or shown.
          type: string
        thumbprint:
          description: The SHA-256 fingerprint of a certificate that the node does not trust.
          type: string
        url:
          type: string
        user:
          type: string
      required:
        - url
        - user
      type: object
    Incident:
      properties:
        confirmed_off:
          type: boolean
        down:
          items:
            $ref: '#/components/schemas/IncidentServer'
          type: array
        down_count:
          format: int64
          type: integer
        host:
          type: string
        pending_count:
          format: int64
          type: integer
        restarted:
          items:
            $ref: '#/components/schemas/IncidentServer'
          type: array
        restarted_count:
          format: int64
          type: integer
        since:
          format: date-time
          type: string
        state:
          enum:
            - suspected
            - down
            - dead
          type: string
      required:
        - state
        - since
        - restarted
        - down
        - restarted_count
        - down_count
        - pending_count
      type: object
    IncidentBackup:
      properties:
        id:
          type: string
        time:
          format: date-time
          type: string
      required:
        - id
        - time
      type: object
    IncidentServer:
      properties:
        backup:
          $ref: '#/components/schemas/IncidentBackup'
        evacuation:
          enum:
            - keeps_data
            - loses_data
            - impossible
          type: string
        host:
          type: string
        id:
          type: string
        kept_copies:
          format: int64
          type: integer
        loss:
          $ref: '#/components/schemas/DataLoss'
        name:
          type: string
        outlook:
          enum:
            - restarting
            - will_restart
            - no_capacity
            - waiting
            - failed
          type: string
        project:
          $ref: '#/components/schemas/Ref'
        status:
          type: string
      required:
        - project
        - status
        - id
        - name
      type: object
    Instances:
      properties:
        instances:
          items:
            $ref: '#/components/schemas/ListedInstance'
          type: array
        total:
          format: int64
          type: integer
      required:
        - instances
        - total
      type: object
    LastScrub:
      properties:
        copies:
          format: int64
          type: integer
        ended:
          format: date-time
          type: string
        findings:
          items:
            $ref: '#/components/schemas/ScrubFinding'
          type: array
        note:
          type: string
        result:
          description: '`clean`, `repaired`, `damaged` (the server''s own disks) or `differs`.'
          type: string
      required:
        - ended
        - result
        - copies
        - findings
      type: object
    LeaseTerms:
      properties:
        dead:
          type: string
        formula:
          type: string
        freeze:
          type: string
        kill:
          type: string
        stop:
          type: string
      required:
        - stop
        - kill
        - dead
        - formula
      type: object
    Link:
      properties:
        addresses:
          items:
            type: string
          type: array
        kind:
          type: string
        mac:
          type: string
        master:
          type: string
        mtu:
          format: int64
          type: integer
        name:
          type: string
        speed_mbit:
          format: int64
          type: integer
        up:
          type: boolean
      required:
        - name
        - kind
        - up
        - speed_mbit
        - mtu
        - mac
        - master
        - addresses
      type: object
    ListedInstance:
      properties:
        addresses:
          items:
            type: string
          type: array
        created:
          format: date-time
          type: string
        elsewhere:
          type: string
        flavor:
          type: string
        handed_over:
          type: boolean
        host:
          type: string
        host_down:
          type: boolean
        id:
          type: string
        kept_until:
          format: date-time
          type: string
        load:
          $ref: '#/components/schemas/Load'
        locked:
          type: boolean
        memory_mib:
          format: int64
          type: integer
        name:
          type: string
        progress:
          format: int64
          type: integer
        project:
          $ref: '#/components/schemas/Ref'
        protection:
          $ref: '#/components/schemas/Protection'
        restorable:
          type: boolean
        status:
          type: string
        tags:
          items:
            type: string
          type: array
        task:
          type: string
        trial:
          type: string
        vcpus:
          format: int64
          type: integer
      required:
        - project
        - addresses
        - tags
        - flavor
        - vcpus
        - memory_mib
        - created
        - load
        - protection
        - restorable
        - id
        - name
        - status
      type: object
    Load:
      properties:
        cpu:
          type: number
        cpu_wait:
          type: number
        disk:
          type: number
        file_system:
          type: number
        iops:
          type: number
        latency:
          type: number
        memory:
          format: int64
          type: integer
        network:
          type: number
        replica_wait:
          type: number
        throttled:
          type: number
        uptime:
          format: int64
          type: integer
      type: object
    LogEnd:
      properties:
        last:
          format: int64
          type: integer
        last_term:
          format: int64
          type: integer
        term:
          format: int64
          type: integer
      required:
        - last_term
        - last
        - term
      type: object
    Loss:
      properties:
        at:
          format: date-time
          type: string
        confirmed:
          type: boolean
      required:
        - at
        - confirmed
      type: object
    MediatedType:
      properties:
        count:
          format: int64
          type: integer
        function:
          type: boolean
        name:
          type: string
        per_card:
          format: int64
          type: integer
        profile:
          type: string
      required:
        - name
        - count
      type: object
    Neighbor:
      properties:
        id:
          type: string
        name:
          type: string
        project:
          $ref: '#/components/schemas/Ref'
        used:
          type: string
      required:
        - project
        - used
        - id
        - name
      type: object
    NetworkGrant:
      properties:
        kept:
          type: boolean
        kind:
          type: string
        object:
          $ref: '#/components/schemas/Ref'
        project:
          $ref: '#/components/schemas/Ref'
        server:
          $ref: '#/components/schemas/Ref'
        type:
          type: string
      required:
        - kind
        - kept
        - type
        - object
        - project
      type: object
    NewBMC:
      properties:
        address:
          description: '`ipmi://HOST[:PORT]`, or `https://HOST[:PORT][/redfish/v1/Systems/ID]` for Redfish.'
          type: string
        ca_cert:
          description: The CA certificates of a Redfish BMC, in PEM.
          type: string
        delay:
          description: The silence before a power-off. The default is `5m`.
          type: string
        fingerprint:
          description: The SHA-256 of the only certificate to accept, instead of `ca_cert`.
          type: string
        password:
          description: It is never shown.
          type: string
        power_off:
          description: '[When to cut the power](../operations/high-availability.md#fence-hosts-through-their-bmcs): `needed` (the default), `always` or `never`.'
          type: string
        system_uuid:
          description: The UUID that the BMC must report. The default is the host's.
          type: string
        user:
          type: string
      required:
        - address
        - user
        - password
      type: object
    NewBackup:
      properties:
        cluster:
          type: boolean
        exclude:
          items:
            type: string
          type: array
        name:
          type: string
        protect_seconds:
          format: int64
          type: integer
        server:
          type: string
        target:
          type: string
        volume:
          type: string
      type: object
    NewCertificate:
      properties:
        chain:
          description: The certificate and its intermediates, in PEM.
          type: string
        force:
          type: boolean
        key:
          description: The private key in PEM, unless `chain` has it. It is never shown.
          type: string
      required:
        - chain
      type: object
    NewClone:
      properties:
        flavor:
          type: string
        ha:
          type: boolean
        name:
          type: string
        networks:
          items:
            type: string
          type: array
        pool:
          description: The pool of the clone's root disk and volumes. By default each disk stays in its pool.
          type: string
      required:
        - name
      type: object
    NewDiskMove:
      properties:
        allow_no_ha:
          description: Move even if no failover or replica is possible in the pool.
          type: boolean
        bytes_per_second:
          format: int64
          type: integer
        disks:
          description: Roles such as `root`, devices such as `vdb`, or volumes. The default is all disks of the server.
          items:
            type: string
          type: array
        pool:
          type: string
        server:
          type: string
        volume:
          type: string
      required:
        - pool
      type: object
    NewDownloadLink:
      properties:
        path:
          type: string
      required:
        - path
      type: object
    NewDryRun:
      properties:
        body:
          type: object
        path:
          description: The path of a POST request, such as `/compute/v2.1/servers`.
          type: string
      required:
        - path
      type: object
    NewFirstServer:
      properties:
        backup_schedule:
          $ref: '#/components/schemas/BackupScheduleRequest'
        request:
          description: The body of Nova's `POST /servers`.
          type: object
      required:
        - request
        - backup_schedule
      type: object
    NewImportPlan:
      properties:
        descriptor:
          type: string
      required:
        - descriptor
      type: object
    NewOperator:
      properties:
        domain:
          type: string
        group:
          type: string
        user:
          type: string
      type: object
    NewPoolDrain:
      properties:
        bytes_per_second:
          format: int64
          type: integer
        node:
          type: string
        to:
          type: string
      type: object
    NewProjectImport:
      properties:
        accept_open_balancers:
          type: boolean
        as:
          type: string
        external_network:
          type: string
        networks:
          additionalProperties:
            type: string
          type: object
        source:
          type: object
        step:
          type: string
        volume_type:
          type: string
      required:
        - step
        - source
      type: object
    NewProjectRestore:
      properties:
        as:
          type: string
        before:
          format: date-time
          type: string
        confirm:
          type: boolean
        drill:
          type: boolean
        external_network:
          type: string
        networks:
          additionalProperties:
            type: string
          type: object
        project:
          type: string
      required:
        - project
      type: object
    NewReplacement:
      properties:
        instant:
          type: boolean
        keep_node:
          type: boolean
        plan:
          type: string
      required:
        - plan
      type: object
    NewRestore:
      properties:
        flavor:
          description: The flavor of the new server.
          type: string
        instant:
          type: boolean
        lost_server:
          description: That server. The default is the one that was saved.
          type: string
        name:
          description: The name of the new server or volume.
          type: string
        networks:
          description: 'The networks of the new server. An entry is a network, `{"uuid": NETWORK}` or `{"port": ID}`.'
          items:
            anyOf:
              - type: string
              - properties:
                  port:
                    type: string
                  uuid:
                    type: string
                type: object
          type: array
        pool:
          description: The pool of the new volumes and of a new server's root disk. By default each disk stays in its pool.
          type: string
        project:
          description: The project of the new server or volume. Only administrators can name another project.
          type: string
        replace:
          description: Overwrite the server or volume that was saved, instead of creating one.
          type: boolean
        roll_back_volumes:
          type: boolean
        security_groups:
          description: The security groups of the new server.
          items:
            type: string
          type: array
        server:
          type: string
        take_place:
          description: Give the new server the [addresses of a lost one](../operations/restore.md#take-a-lost-servers-place).
          type: boolean
        volume_type:
          description: The type of new volumes.
          type: string
      type: object
    NewRoll:
      properties:
        allow_no_ha:
          type: boolean
        cold:
          type: boolean
        kind:
          type: string
        no_reboot:
          type: boolean
        node:
          type: string
        timeout_seconds:
          format: int64
          type: integer
      required:
        - kind
      type: object
    NewServerSnapshot:
      properties:
        description:
          type: string
        name:
          type: string
        server:
          type: string
      required:
        - server
        - name
      type: object
    NewShutdown:
      properties:
        force:
          type: boolean
        power_off:
          type: boolean
      type: object
    NewStandby:
      properties:
        as:
          type: string
        external_network:
          type: string
        handed_over:
          type: boolean
        max_age_seconds:
          format: int64
          type: integer
        networks:
          additionalProperties:
            type: string
          type: object
        overwrite:
          type: boolean
        project:
          type: string
        target:
          type: string
      required:
        - project
        - target
      type: object
    NewStandbyActivation:
      properties:
        before:
          format: date-time
          type: string
        confirm:
          type: boolean
        dry_run:
          type: boolean
        external_network:
          type: string
        handover:
          type: string
        networks:
          additionalProperties:
            type: string
          type: object
        not_before:
          format: date-time
          type: string
        now:
          type: boolean
        servers:
          items:
            type: string
          type: array
      type: object
    NewTransfer:
      properties:
        network:
          type: string
        project:
          type: string
      required:
        - project
      type: object
    NewVerification:
      properties:
        backup_target:
          type: string
        clean_only:
          type: boolean
        failover:
          type: string
        networks:
          items:
            type: string
          type: array
      type: object
    NewWebhook:
      properties:
        actions:
          items:
            type: string
          type: array
        ca_cert:
          type: string
        failed_only:
          type: boolean
        format:
          type: string
        headers:
          additionalProperties:
            type: string
          type: object
        mail:
          $ref: '#/components/schemas/WebhookMail'
        name:
          type: string
        replace:
          type: boolean
        secret:
          type: string
        url:
          type: string
      required:
        - name
        - url
      type: object
    Node:
      properties:
        address:
          type: string
        architecture:
          description: 'The processors'' architecture: `x86_64` or `aarch64`.'
          type: string
        awaiting_fencing:
          description: Up to 50 servers that cannot start elsewhere until this node returns or is confirmed dead.
          items:
            type: string
          type: array
        bmc:
          $ref: '#/components/schemas/BMC'
        bridge_mtus:
          additionalProperties:
            format: int64
            type: integer
          description: The [MTU of each bridge](../operations/bridges.md#mtu).
          type: object
        bridges:
          additionalProperties:
            type: string
          description: The bridge of each provider network.
          type: object
        data_address:
          description: The address of its [second link](../operations/second-link.md).
          type: string
        data_link:
          description: Like `management_link`.
          type: string
        drain:
          allOf:
            - $ref: '#/components/schemas/Drain'
          description: The progress of a drain.
        encrypted:
          type: boolean
        enrolled:
          description: When it joined.
          format: date-time
          type: string
        ha_protected:
          description: How many of its servers are HA-protected.
          format: int64
          type: integer
        hypervisor:
          description: '`QEMU`, `Xen` or `fake`.'
          type: string
        id:
          type: string
        instances:
          description: The number of servers.
          format: int64
          type: integer
        kvm:
          description: Whether guests use KVM.
          type: boolean
        lease:
          allOf:
            - $ref: '#/components/schemas/LeaseTerms'
          description: '`stop`, `kill`, `dead`, and the `formula` for the minimum of `dead`.'
        limit:
          allOf:
            - $ref: '#/components/schemas/Resources'
          description: Total capacity.
        link_problems:
          items:
            type: string
          type: array
        lost:
          allOf:
            - $ref: '#/components/schemas/Loss'
          description: When it was declared dead (`at`), and whether an operator `confirmed` that.
        management_link:
          description: '`up`, `degraded`, `down` or `unknown`.'
          type: string
        missing_pools:
          items:
            type: string
          type: array
        name:
          type: string
        network_problems:
          items:
            type: string
          type: array
        open_networks:
          description: The provider networks that are open to project members.
          items:
            type: string
          type: array
        platform:
          allOf:
            - $ref: '#/components/schemas/Platform'
          description: 'What guests get: `accelerator`, `cpu_mode`, `cpu_model` and the default `machine_type`. Also the host''s `cpu_vendor`, and its closest named model as `host_cpu`.'
        quarantine:
          description: libvirt domains that the cluster does not recognize.
          items:
            type: string
          type: array
        raft:
          description: '`leader`, `voter`, `spare`, `stream` or `none`.'
          enum:
            - leader
            - voter
            - spare
            - stream
            - none
          type: string
        rebooting:
          type: boolean
        replicated:
          description: How many of its servers have a current replica.
          format: int64
          type: integer
        role:
          description: '`hypervisor` or `witness`.'
          enum:
            - hypervisor
            - witness
          type: string
        round_trip_ms:
          type: number
        silent_for:
          description: How long it has been unreachable.
          type: string
        state:
          enum:
            - up
            - down
          type: string
        status:
          description: '`enabled`, `disabled`, `draining`, `not ready`, `lost` (declared dead) or `given up` (excluded by a recovery).'
          type: string
        traits:
          items:
            type: string
          type: array
        tunnel_address:
          description: The address of its [tunnels](../operations/second-link.md#give-the-tunnels-their-own-link).
          type: string
        tunnel_mtu:
          description: The path MTU of its tunnels.
          format: int64
          type: integer
        unsupported:
          description: The [features that its hypervisor lacks](../operations/xen.md#what-xen-hosts-lack).
          items:
            type: string
          type: array
        used:
          allOf:
            - $ref: '#/components/schemas/Resources'
          description: Allocated capacity.
        version:
          type: string
        vm_states:
          additionalProperties:
            format: int64
            type: integer
          description: How many of its servers are in each of Nova's `vm_state`s, such as `active`.
          type: object
        warnings:
          description: Protections that the host lacks.
          items:
            type: string
          type: array
        why:
          description: The reason for the status, or a problem on the host.
          type: string
        without_replica:
          description: The IDs of up to 50 of its servers that ask for a replica and have no current one.
          items:
            type: string
          type: array
        zone:
          description: Its availability zone.
          type: string
      required:
        - id
        - name
        - address
        - zone
        - state
        - status
        - instances
        - used
        - limit
        - version
        - enrolled
        - role
        - raft
        - kvm
        - lease
        - ha_protected
        - replicated
      type: object
    NodeUsage:
      properties:
        cpu:
          type: number
        disk_total:
          format: int64
          type: integer
        disk_used:
          format: int64
          type: integer
        id:
          type: string
        memory:
          format: int64
          type: integer
        memory_total:
          format: int64
          type: integer
        name:
          type: string
      required:
        - id
        - name
        - cpu
        - memory
        - memory_total
        - disk_used
        - disk_total
      type: object
    Operator:
      properties:
        domain:
          type: string
        id:
          type: string
        name:
          type: string
        type:
          type: string
      required:
        - type
        - domain
        - id
        - name
      type: object
    Outdated:
      properties:
        load_balancers:
          items:
            type: string
          type: array
        servers:
          items:
            type: string
          type: array
      type: object
    Overview:
      properties:
        api_address:
          description: The [virtual API address](../operations/api-access.md#add-a-virtual-api-address); empty if there is none.
          type: string
        api_address_holder:
          description: The name of the node that holds the virtual API address; empty while it moves.
          type: string
        cluster_id:
          description: The cluster's ID.
          type: string
        in_recycle_bin:
          description: How many of them are in the recycle bin.
          format: int64
          type: integer
        index:
          description: The Raft log index of this response.
          format: int64
          type: integer
        instances:
          description: The number of servers.
          format: int64
          type: integer
        leader:
          description: The leader's ID; empty if none is known.
          type: string
        leader_name:
          description: The leader's name; empty if none is known.
          type: string
        node:
          description: The ID of the node that answered.
          type: string
        nodes:
          description: The number of nodes.
          format: int64
          type: integer
        restored:
          allOf:
            - $ref: '#/components/schemas/Restoration'
          description: 'Only in a restored cluster: `from` (the old cluster''s ID), `at` and `confirmed`.'
        version:
          description: The version of the node that answered.
          type: string
      required:
        - cluster_id
        - node
        - leader
        - nodes
        - instances
        - index
        - version
        - in_recycle_bin
        - leader_name
        - api_address
        - api_address_holder
      type: object
    Placement:
      properties:
        chosen:
          anyOf:
            - $ref: '#/components/schemas/Decision'
            - enum:
                - null
              nullable: true
              type: object
        dedicated:
          items:
            type: string
          type: array
        instance:
          type: string
        now:
          $ref: '#/components/schemas/Decision'
        waiting:
          type: string
      required:
        - instance
        - chosen
        - now
      type: object
    Platform:
      properties:
        accelerator:
          type: string
        cpu_mode:
          type: string
        cpu_model:
          type: string
        cpu_vendor:
          type: string
        host_cpu:
          type: string
        machine_type:
          type: string
      required:
        - accelerator
        - cpu_vendor
        - host_cpu
        - cpu_mode
        - machine_type
      type: object
    PoolContents:
      properties:
        by_kind:
          additionalProperties:
            format: int64
            type: integer
          description: The bytes of all items.
          type: object
        largest:
          description: At most 20 items, the largest first.
          items:
            $ref: '#/components/schemas/PoolItem'
          type: array
        nominal:
          description: The pool is in Ceph or on a SAN, and the items are volumes with the sizes that guests see.
          type: boolean
        smaller_bytes:
          format: int64
          type: integer
        unexplained_bytes:
          format: int64
          type: integer
        unmeasured:
          description: The nodes that all figures leave out.
          items:
            $ref: '#/components/schemas/UnmeasuredNode'
          type: array
        used_bytes:
          description: The sum of `largest`, `smaller_bytes` and `unexplained_bytes`.
          format: int64
          type: integer
      required:
        - largest
        - by_kind
        - used_bytes
        - smaller_bytes
        - unexplained_bytes
        - unmeasured
      type: object
    PoolDrain:
      properties:
        left:
          items:
            $ref: '#/components/schemas/PoolDrainItem'
          type: array
        node:
          type: string
        pool:
          type: string
        remaining:
          description: What else keeps a drained pool from being removed.
          items:
            type: string
          type: array
        snapshots:
          description: The snapshots that stay in the pool, and that `delete-snapshots` deletes.
          items:
            type: string
          type: array
        status:
          description: '`draining`, `blocked` while nothing that is left can move, or `drained`.'
          type: string
        to:
          type: string
        warning:
          type: string
      required:
        - pool
        - node
        - to
        - status
        - left
        - remaining
        - snapshots
      type: object
    PoolDrainItem:
      properties:
        disks:
          items:
            type: string
          type: array
        moving:
          type: boolean
        name:
          type: string
        obstacle:
          type: string
        progress:
          format: int64
          type: integer
        server_id:
          type: string
        size_gib:
          format: int64
          type: integer
      required:
        - name
        - server_id
        - disks
        - size_gib
        - moving
        - progress
        - obstacle
      type: object
    PoolItem:
      properties:
        bytes:
          format: int64
          type: integer
        id:
          type: string
        kind:
          type: string
        modified:
          format: date-time
          type: string
        name:
          type: string
        node:
          type: string
        project:
          type: string
      required:
        - kind
        - id
        - name
        - project
        - node
        - bytes
      type: object
    ProjectImport:
      properties:
        copies:
          additionalProperties:
            $ref: '#/components/schemas/VolumeImport'
          type: object
        notes:
          items:
            type: string
          type: array
        refusals:
          items:
            type: string
          type: array
        status:
          type: string
      required:
        - status
        - notes
        - refusals
        - copies
      type: object
    ProjectProtection:
      properties:
        ha:
          type: boolean
        servers_without_ha:
          format: int64
          type: integer
      required:
        - ha
      type: object
    ProjectPurge:
      properties:
        agreement:
          allOf:
            - $ref: '#/components/schemas/PurgeAgreement'
          description: Only in the plan. Each request of the purge sends it back, and gets 409 if it would delete anything else.
        error:
          description: Why the project itself could not be deleted.
          type: string
        items:
          items:
            $ref: '#/components/schemas/PurgeItem'
          type: array
        recycle_bin:
          description: Deleted servers go there, and keep the project until they are erased.
          type: boolean
        state:
          description: '`deleting` while another request would get further, `blocked` if all items stay or a deletion has failed, or `deleted`.'
          type: string
      required:
        - state
        - items
        - recycle_bin
      type: object
    ProjectRestore:
      properties:
        items:
          items:
            $ref: '#/components/schemas/RestoredItem'
          type: array
        notes:
          items:
            type: string
          type: array
        project_id:
          type: string
        project_name:
          type: string
      required:
        - project_id
        - project_name
        - items
        - notes
      type: object
    ProjectSite:
      properties:
        forked:
          type: boolean
        handover:
          anyOf:
            - $ref: '#/components/schemas/HandedOver'
            - enum:
                - null
              nullable: true
              type: object
        kept_off:
          items:
            type: string
          type: array
        offer:
          type: string
        project_id:
          type: string
        project_name:
          type: string
        state:
          enum:
            - here
            - handing_over
            - handed_over
            - activating
            - elsewhere
            - split
          type: string
        summary:
          type: string
      required:
        - project_id
        - project_name
        - state
        - summary
        - kept_off
        - forked
        - handover
        - offer
      type: object
    ProjectSites:
      properties:
        project_sites:
          items:
            $ref: '#/components/schemas/ProjectSite'
          type: array
      required:
        - project_sites
      type: object
    ProjectStatement:
      properties:
        hours:
          $ref: '#/components/schemas/UsageHours'
        id:
          type: string
        lines:
          items:
            $ref: '#/components/schemas/StatementLine'
          type: array
        name:
          type: string
      required:
        - id
        - name
        - hours
        - lines
      type: object
    ProtectPlan:
      properties:
        mail_id:
          type: string
        recovery_key:
          type: string
        steps:
          items:
            $ref: '#/components/schemas/ProtectStep'
          type: array
        warning:
          type: string
      required:
        - steps
      type: object
    ProtectRequest:
      properties:
        dir:
          type: string
        dry_run:
          type: boolean
        mail:
          $ref: '#/components/schemas/NewWebhook'
        off_site:
          type: boolean
        s3:
          $ref: '#/components/schemas/BackupS3'
        schedule:
          type: string
        skip:
          items:
            type: string
          type: array
        survive:
          type: string
        time_zone:
          type: string
      type: object
    ProtectStep:
      properties:
        action:
          type: string
        name:
          type: string
        text:
          type: string
      required:
        - name
        - action
        - text
      type: object
    Protection:
      properties:
        build:
          $ref: '#/components/schemas/ReplicaBuild'
        copies_differ:
          type: boolean
        disk_damaged:
          description: Whether a local disk is damaged, or was changed while the server was off.
          type: boolean
        disposable:
          type: boolean
        ha:
          description: '`off` if the server does not ask for high availability, and otherwise `protected` or `unprotected`.'
          enum:
            - "off"
            - protected
            - unprotected
          type: string
        instance:
          type: string
        kept_copies:
          description: The number of outdated copies from which it can be [recovered](../operations/host-failure.md#recover-a-server-from-a-copy).
          format: int64
          type: integer
        needs_replica:
          description: Whether it is unprotected because it has local disks and asks for no replica.
          type: boolean
        pending:
          type: boolean
        pool_failed:
          type: boolean
        reason:
          description: Why it is unprotected. Only administrators see the names of hosts.
          type: string
        recovering:
          type: boolean
        replica:
          description: '`off`, `missing`, `building`, `current` or `stale`.'
          enum:
            - "off"
            - missing
            - building
            - current
            - stale
          type: string
        set_aside_copies:
          format: int64
          type: integer
        third:
          enum:
            - missing
            - building
            - current
            - stale
          type: string
        third_build:
          $ref: '#/components/schemas/ReplicaBuild'
      required:
        - instance
        - ha
        - replica
        - needs_replica
      type: object
    ProtectionChange:
      properties:
        disposable:
          type: boolean
        ha:
          type: boolean
      type: object
    PurgeAgreement:
      properties:
        ids:
          description: All that may be deleted, the project included.
          items:
            type: string
          type: array
        recycle_bin:
          type: boolean
      required:
        - ids
        - recycle_bin
      type: object
    PurgeItem:
      properties:
        error:
          description: Why this request could not delete it.
          type: string
        id:
          type: string
        name:
          type: string
        stays:
          description: Why the purge leaves it.
          type: string
        type:
          type: string
      required:
        - type
        - id
        - name
      type: object
    Quorum:
      properties:
        hosts:
          description: The hosts that it last knew of, and whether each `answers` now.
          items:
            $ref: '#/components/schemas/QuorumHost'
          type: array
        lost_since:
          description: Since when it has had no quorum; absent if it has one.
          format: date-time
          type: string
        needed:
          description: The number of voters in a quorum.
          format: int64
          type: integer
        node:
          description: The name of the node that answered.
          type: string
      required:
        - node
        - needed
        - hosts
      type: object
    QuorumHost:
      properties:
        address:
          type: string
        answers:
          type: boolean
        id:
          type: string
        name:
          type: string
        voter:
          type: boolean
      required:
        - id
        - name
        - address
        - voter
        - answers
      type: object
    Rebalancing:
      properties:
        mode:
          type: string
        moves:
          items:
            $ref: '#/components/schemas/SuggestedMove'
          type: array
        running:
          type: boolean
      required:
        - mode
        - running
        - moves
      type: object
    RecoveryOther:
      properties:
        address:
          type: string
        answers:
          type: boolean
        id:
          type: string
        log:
          $ref: '#/components/schemas/LogEnd'
        lost:
          type: boolean
        name:
          type: string
        voter:
          type: boolean
      required:
        - id
        - name
        - address
        - voter
        - answers
        - lost
      type: object
    RecoveryPlan:
      properties:
        log:
          allOf:
            - $ref: '#/components/schemas/LogEnd'
          description: 'The end of that log: `last` (index), `last_term`, and the newest known `term`.'
        node:
          description: The node whose log the cluster continues with.
          type: string
        others:
          description: Each other node's `id`, `name`, `address` and `log`, whether it is a `voter`, whether it `answers`, and whether it will be permanently excluded (`lost`).
          items:
            $ref: '#/components/schemas/RecoveryOther'
          nullable: true
          type: array
      required:
        - node
        - log
        - others
      type: object
    Ref:
      properties:
        id:
          type: string
        name:
          type: string
      required:
        - id
        - name
      type: object
    Remedy:
      properties:
        action:
          enum:
            - add_alerts
            - add_host
            - add_off_site
            - add_target
            - back_up
            - cancel_restore
            - confirm_dead
            - delete_schedule
            - delete_standby
            - delete_template
            - erase_deleted
            - heed_takeovers
            - protect
            - protect_as_root
            - raise_quota
            - reclaim
            - recover_server
            - recover_volume
            - replace_node
            - reserve_capacity
            - restore_deleted
            - resume_failover
            - run_schedule
            - schedule_backups
            - show_quota
            - start_cluster
            - turn_on_ha
          type: string
        objects:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        type:
          type: string
      required:
        - action
      type: object
    Removal:
      properties:
        failover:
          description: Servers that would restart elsewhere. One with a `why` needs `confirm-dead` first.
          items:
            $ref: '#/components/schemas/AffectedInstance'
          type: array
        images:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        last_copies:
          description: Servers that are not on the node, and would lose disks that only it has, such as those from before an evacuation.
          items:
            $ref: '#/components/schemas/AffectedInstance'
          type: array
        lost:
          description: Servers that would enter `ERROR`.
          items:
            $ref: '#/components/schemas/AffectedInstance'
          type: array
        lost_volumes:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        refetched:
          description: Servers and volumes that their standbys would fetch again.
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        replicas_lost:
          description: Servers on other nodes that would lose their replica.
          items:
            $ref: '#/components/schemas/AffectedInstance'
          type: array
        server_snapshots:
          description: The IDs of server snapshots that would be lost.
          items:
            type: string
          type: array
        snapshots:
          description: The IDs of volume snapshots that would be lost.
          items:
            type: string
          type: array
        volumes:
          description: The IDs of volumes that would be lost.
          items:
            type: string
          type: array
      required:
        - failover
        - lost
        - replicas_lost
        - volumes
        - snapshots
        - server_snapshots
        - images
        - lost_volumes
        - last_copies
        - refetched
      type: object
    Replacement:
      properties:
        down_since:
          format: date-time
          type: string
        ended:
          format: date-time
          type: string
        node:
          $ref: '#/components/schemas/Ref'
        not_removed:
          type: string
        plan:
          type: string
        refetched:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        remains:
          items:
            $ref: '#/components/schemas/SoleCopy'
          type: array
        removed:
          type: boolean
        servers:
          items:
            $ref: '#/components/schemas/ReturningServer'
          type: array
        status:
          enum:
            - planned
            - running
            - ended
          type: string
      required:
        - node
        - status
        - servers
        - remains
        - removed
      type: object
    Replica:
      properties:
        build:
          $ref: '#/components/schemas/ReplicaBuild'
        disk_gib:
          format: int64
          type: integer
        node:
          type: string
        since:
          format: date-time
          type: string
        state:
          enum:
            - building
            - current
            - stale
          type: string
        volumes:
          items:
            type: string
          type: array
        why:
          type: string
      required:
        - node
        - state
        - since
        - disk_gib
        - volumes
      type: object
    ReplicaBuild:
      properties:
        bytes_left:
          description: An estimate of the data that remains to be copied or compared.
          format: int64
          type: integer
        bytes_per_second:
          format: int64
          type: integer
        percent:
          format: int64
          type: integer
        queue_position:
          description: The place among the builds that wait for one of its nodes, from 1. It is absent while the build runs.
          format: int64
          type: integer
        seconds_left:
          description: An estimate from the recent speed. It is absent without progress.
          format: int64
          type: integer
      required:
        - percent
        - bytes_left
      type: object
    Replication:
      properties:
        asked:
          description: Whether the server, its flavor or one of its volumes asks for a replica.
          type: boolean
        asked_third:
          type: boolean
        copyable:
          description: Whether a replica can be built now.
          type: boolean
        damage:
          description: What is wrong with the server's own disks.
          type: string
        instance:
          description: The server's ID.
          type: string
        kept_copies:
          format: int64
          type: integer
        replica:
          anyOf:
            - $ref: '#/components/schemas/Replica'
            - enum:
                - null
              nullable: true
              type: object
          description: Null, or the replica's `node`, `state` (`building`, `current` or `stale`), `since`, `why` (if stale), `disk_gib` and `volumes`.
        third:
          $ref: '#/components/schemas/Replica'
        why:
          description: Why no replica can be built now.
          type: string
      required:
        - instance
        - asked
        - replica
        - copyable
      type: object
    Resources:
      properties:
        disk_gib:
          format: int64
          type: integer
        memory_mib:
          format: int64
          type: integer
        vcpus:
          format: int64
          type: integer
      required:
        - vcpus
        - memory_mib
        - disk_gib
      type: object
    Restoration:
      properties:
        at:
          format: date-time
          type: string
        confirmed:
          type: boolean
        from:
          type: string
      required:
        - from
        - at
        - confirmed
      type: object
    Restore:
      properties:
        server_id:
          type: string
        volume_id:
          type: string
        warning:
          type: string
      type: object
    RestorePoint:
      properties:
        abandoned_backup_id:
          type: string
        backup_id:
          type: string
        by_clock:
          type: boolean
        server_id:
          type: string
        time:
          format: date-time
          type: string
      required:
        - backup_id
        - time
      type: object
    RestoreTest:
      properties:
        finished:
          format: date-time
          nullable: true
          type: string
        message:
          type: string
        status:
          enum:
            - queued
            - running
            - passed
            - failed
          type: string
      required:
        - status
        - finished
        - message
      type: object
    RestoredItem:
      properties:
        backup_id:
          type: string
        existed:
          type: boolean
        fault:
          type: string
        id:
          type: string
        kind:
          type: string
        name:
          type: string
        saved:
          format: date-time
          nullable: true
          type: string
        status:
          enum:
            - waiting
            - restoring
            - restored
            - unchanged
            - error
          type: string
      required:
        - kind
        - name
        - id
        - status
        - fault
        - existed
        - backup_id
        - saved
      type: object
    ReturningServer:
      properties:
        backup_id:
          type: string
        by_clock:
          type: boolean
        data_time:
          format: date-time
          type: string
        detached_volumes:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        from:
          enum:
            - replica
            - shared
            - copy
            - backup
            - none
          type: string
        host:
          type: string
        id:
          type: string
        kept_volumes:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        name:
          type: string
        newer_backups:
          items:
            $ref: '#/components/schemas/DiskBackup'
          type: array
        project:
          $ref: '#/components/schemas/Ref'
        state:
          enum:
            - waiting
            - returning
            - copying
            - back
            - failed
            - left
          type: string
        stopped:
          type: boolean
        was_off:
          type: boolean
        why:
          type: string
      required:
        - project
        - from
        - state
        - id
        - name
      type: object
    Roll:
      properties:
        fault:
          type: string
        kind:
          type: string
        nodes:
          items:
            $ref: '#/components/schemas/RollNode'
          type: array
        status:
          type: string
        unchanged:
          type: boolean
      required:
        - kind
        - status
        - fault
        - nodes
      type: object
    RollNode:
      properties:
        detail:
          type: string
        name:
          type: string
        since:
          format: date-time
          type: string
        step:
          type: string
        version:
          type: string
      required:
        - name
        - step
        - since
        - version
      type: object
    RotateRequest:
      properties:
        force:
          type: boolean
        keep:
          type: string
      type: object
    Rotation:
      properties:
        begun:
          format: date-time
          type: string
        confirmed:
          description: How many nodes have completed the current step.
          format: int64
          type: integer
        ended:
          format: date-time
          type: string
        keep_until:
          description: The earliest removal of the old key.
          format: date-time
          type: string
        keys:
          description: '`gossip` or `authority`.'
          enum:
            - gossip
            - authority
          type: string
        nodes:
          description: The number of nodes.
          format: int64
          type: integer
        skipped:
          description: The number of nodes that the rotation does not wait for.
          format: int64
          type: integer
        step:
          description: '`added` (the new key is accepted), `used` (the new key is in use), `done`, or empty if the key was never rotated.'
          enum:
            - ""
            - added
            - used
            - done
          type: string
        waiting:
          description: Up to 50 nodes that have not completed the current step.
          items:
            $ref: '#/components/schemas/AwaitedNode'
          type: array
      required:
        - keys
        - step
        - nodes
        - confirmed
        - waiting
        - skipped
      type: object
    RunningRestore:
      properties:
        backup_id:
          type: string
        in_full:
          type: string
        progress:
          format: int64
          type: integer
        server_id:
          type: string
        state:
          type: string
        waiting:
          type: string
      required:
        - server_id
        - backup_id
        - state
        - progress
        - waiting
        - in_full
      type: object
    SANFence:
      properties:
        node:
          type: string
        problem:
          type: string
        state:
          description: '`required`, `adding`, `active` or `lifting`.'
          type: string
      required:
        - node
        - state
        - problem
      type: object
    SANHost:
      properties:
        initiator:
          type: string
        luns:
          items:
            $ref: '#/components/schemas/SANLUN'
          type: array
        name:
          type: string
        problem:
          type: string
      required:
        - name
        - initiator
        - problem
        - luns
      type: object
    SANLUN:
      properties:
        bytes:
          format: int64
          type: integer
        model:
          type: string
        paths:
          items:
            $ref: '#/components/schemas/SANPath'
          type: array
        pool:
          type: string
        wwid:
          type: string
      required:
        - wwid
        - model
        - bytes
        - pool
        - paths
      type: object
    SANPath:
      properties:
        device:
          type: string
        state:
          description: The ALUA or ANA state, such as `standby`, if it permits no reads and writes.
          type: string
        up:
          type: boolean
        via:
          type: string
      required:
        - device
        - via
        - up
      type: object
    SANSurvey:
      properties:
        hosts:
          items:
            $ref: '#/components/schemas/SANHost'
          type: array
        portals:
          items:
            $ref: '#/components/schemas/ISCSIPortal'
          type: array
      required:
        - portals
        - hosts
      type: object
    Sample:
      properties:
        count:
          format: int64
          type: integer
        first:
          items:
            type: string
          type: array
      required:
        - count
        - first
      type: object
    Score:
      properties:
        score:
          type: number
        weigher:
          type: string
      required:
        - weigher
        - score
      type: object
    Scrub:
      properties:
        error:
          description: Why it makes no progress.
          type: string
        last:
          $ref: '#/components/schemas/LastScrub'
        percent:
          format: int64
          type: integer
        state:
          description: '`idle`, `waiting` or `running`.'
          type: string
      required:
        - state
        - percent
      type: object
    ScrubFinding:
      properties:
        disk:
          type: string
        kind:
          description: '`unreadable`, `outvoted` or `undecided`.'
          type: string
        node:
          type: string
        offset:
          description: Of the first such block of 256 KiB, in bytes; -1 if the sizes differ.
          format: int64
          type: integer
      required:
        - kind
        - disk
        - offset
      type: object
    SecureBootCertificates:
      properties:
        enrolled:
          items:
            type: string
          type: array
        missing:
          items:
            type: string
          type: array
        requested:
          type: boolean
      required:
        - enrolled
        - missing
        - requested
      type: object
    ServerDNS:
      properties:
        addresses:
          description: Without any, the name does not resolve.
          items:
            type: string
          type: array
        name:
          description: Empty if the cluster has no zone, or the server is never published.
          type: string
      required:
        - name
        - addresses
      type: object
    ServerLoss:
      properties:
        id:
          type: string
        name:
          type: string
        outcome:
          type: string
        restarts_on:
          type: string
        since:
          format: date-time
          type: string
      required:
        - id
        - name
        - outcome
      type: object
    ServerOptions:
      properties:
        cluster_backups:
          items:
            type: string
          type: array
        custom_sizes:
          type: boolean
        declines_recycle_bin:
          type: boolean
        default_ha:
          type: boolean
        no_file_restore:
          type: string
        recycle_bin_seconds:
          format: int64
          type: integer
        unreachable_volume_types:
          items:
            type: string
          type: array
      required:
        - custom_sizes
        - unreachable_volume_types
        - recycle_bin_seconds
      type: object
    ServerRecovery:
      properties:
        copy:
          type: string
      required:
        - copy
      type: object
    ServerRestore:
      properties:
        restore:
          anyOf:
            - $ref: '#/components/schemas/RunningRestore'
            - enum:
                - null
              nullable: true
              type: object
        trial:
          type: string
      required:
        - restore
      type: object
    ServerSnapshot:
      properties:
        copying:
          description: It is being copied to the host of its server's replica.
          type: boolean
        created:
          format: date-time
          type: string
        description:
          type: string
        fault:
          description: Why its creation, its move, its copy, or the last rollback or clone failed.
          type: string
        id:
          type: string
        memory_mib:
          format: int64
          type: integer
        name:
          type: string
        quiesced:
          description: The guest's file systems were frozen.
          type: boolean
        schedule_id:
          type: string
        server_id:
          type: string
        server_name:
          type: string
        server_status:
          type: string
        size_gib:
          description: The size of all its disks, which counts towards the quota.
          format: int64
          type: integer
        status:
          description: '`creating`, `available`, `restoring` during a rollback or a clone, `moving` to its server''s new host, or `error`.'
          enum:
            - creating
            - available
            - restoring
            - moving
            - error
          type: string
        survives_host:
          description: It is on two hosts that are up, or wholly in Ceph.
          type: boolean
        vcpus:
          format: int64
          type: integer
        volume_ids:
          description: The volumes that must be attached for a rollback.
          items:
            type: string
          type: array
        volumes_gib:
          items:
            format: int64
            type: integer
          type: array
      required:
        - id
        - name
        - description
        - server_id
        - server_name
        - status
        - fault
        - size_gib
        - quiesced
        - created
        - server_status
        - vcpus
        - memory_mib
        - survives_host
        - copying
      type: object
    ServerStatus:
      properties:
        cluster_loss:
          $ref: '#/components/schemas/DataLoss'
        disks:
          items:
            $ref: '#/components/schemas/DiskStatus'
          type: array
        disposable:
          type: boolean
        failover:
          type: string
        gaps:
          items:
            $ref: '#/components/schemas/StatusCheck'
          type: array
        host_loss:
          $ref: '#/components/schemas/DataLoss'
        id:
          type: string
        last_backup:
          format: date-time
          nullable: true
          type: string
        last_test:
          format: date-time
          nullable: true
          type: string
        level:
          type: string
        name:
          type: string
        next_backup:
          format: date-time
          nullable: true
          type: string
        off_site_copy:
          format: date-time
          nullable: true
          type: string
        project:
          $ref: '#/components/schemas/Ref'
        test_passed:
          type: boolean
        zone_loss:
          $ref: '#/components/schemas/DataLoss'
      required:
        - id
        - name
        - project
        - level
        - gaps
        - disposable
        - failover
        - last_backup
        - off_site_copy
        - next_backup
        - last_test
        - test_passed
        - host_loss
        - cluster_loss
        - disks
      type: object
    ServerTree:
      properties:
        groups:
          items:
            $ref: '#/components/schemas/TreeGroup'
          type: array
        total:
          format: int64
          type: integer
      required:
        - groups
        - total
      type: object
    ServerWithoutBackup:
      properties:
        id:
          type: string
        last_backup:
          format: date-time
          nullable: true
          type: string
        name:
          type: string
        project_id:
          type: string
      required:
        - id
        - name
        - project_id
        - last_backup
      type: object
    Settings:
      properties:
        api_address:
          description: The [virtual API address](../operations/api-access.md#add-a-virtual-api-address), or `""` for none. An address outside the subnet of the node that answers gets 400, and a node's address gets 409.
          type: string
        cold_start_wait:
          description: How long failover waits for slow hosts, from `0s` to `24h`.
          type: string
        custom_max_disk_gib:
          description: The largest root disk of a member's custom size.
          format: int64
          type: integer
        custom_sizes:
          description: Whether members may ask for [custom sizes](../operations/resize.md#allow-custom-sizes).
          type: boolean
        dns_zone:
          description: The domain in which the nodes [publish servers' names](../operations/dns.md), or `""` for none.
          type: string
        guest_overhead_mib:
          description: The memory in MiB that each new server reserves on its host besides its flavor's, up to 16384.
          format: int64
          type: integer
        lease_dead:
          description: A lease time. If you change `lease_stop` or `lease_kill` and omit it, it is set to its minimum.
          type: string
        lease_dead_former:
          description: 'Read-only: the previous `lease_dead`, while nodes may still hold leases with the old times.'
          type: string
        lease_dead_frozen:
          description: The silence after which frozen guests fail over. It is only shown.
          type: string
        lease_dead_least:
          description: 'Read-only: the minimum for `lease_dead`.'
          type: string
        lease_expiry:
          description: Whether guests are frozen where possible (`freeze`) or all powered off (`poweroff`) when a lease expires.
          type: string
        lease_freeze:
          description: The lease of guests that are frozen. If you change `lease_stop` or `lease_dead` and omit it, it follows `lease_stop`.
          type: string
        lease_kill:
          description: A [lease time](../operations/high-availability.md#steps).
          type: string
        lease_stop:
          description: A [lease time](../operations/high-availability.md#steps).
          type: string
        network_defaults:
          description: '`flat` or `neutron`; see [network defaults](network.md#network-defaults).'
          type: string
        placement:
          description: '`spread` or `pack`.'
          type: string
        plain_volume_keys:
          description: '`refuse` or `allow` [encrypted volumes on the hosts'' own disks](volume.md#volume-types) while a host is not encrypted.'
          type: string
        rebalance:
          description: '`off`, `suggest` or `auto`; see [Rebalance the hosts](../operations/placement.md#rebalance-the-hosts).'
          type: string
        recycle_bin:
          description: How long deleted servers can be restored. With 0s or off, each node's deferred-delete applies.
          type: string
        replica_build_mibps:
          description: Their combined speed limit on one node. 0 means none.
          format: int64
          type: integer
        replica_builds:
          description: How many replicas one node builds at once, as source or target.
          format: int64
          type: integer
        reserve_nodes:
          description: How many node failures capacity is reserved for, up to 100. The default is 1.
          format: int64
          type: integer
        restarts:
          description: How many servers fail over at once, up to 1,000.
          format: int64
          type: integer
        scrub_days:
          description: The days between two scrubs of a server. 0 means only on request.
          format: int64
          type: integer
        scrub_mibps:
          description: How fast one node reads for scrubs.
          format: int64
          type: integer
        survive:
          type: string
        tunnel_encryption:
          description: '`on` or `off`; see [Encrypt private networks](../operations/network-encryption.md).'
          type: string
        tunnel_encryption_status:
          allOf:
            - $ref: '#/components/schemas/TunnelEncryptionStatus'
          description: How far the nodes have followed `tunnel_encryption`.
        tunnel_key_lifetime:
          description: A duration of at least `1m`.
          type: string
        tunnel_port:
          description: The [UDP port of VXLAN](../operations/network-isolation.md#share-the-hosts-with-other-vxlan-software). A change gets 409 while there are private networks or routers.
          format: int64
          type: integer
        vni_range:
          description: '`FIRST-LAST`, from 1 through 16777214. When it is used up, a new private network or router gets 409.'
          type: string
      type: object
    Shutdown:
      properties:
        force:
          type: boolean
        forced_off:
          description: The names of the servers whose power was cut.
          items:
            type: string
          type: array
        longest_seconds:
          format: int64
          type: integer
        nodes:
          items:
            $ref: '#/components/schemas/ShutdownNode'
          type: array
        power_off:
          type: boolean
        status:
          description: '`none`, `stopping`, `failed` or `stopped`.'
          type: string
      required:
        - status
        - power_off
        - force
        - nodes
        - forced_off
        - longest_seconds
      type: object
    ShutdownNode:
      properties:
        name:
          type: string
        problem:
          type: string
        running:
          description: The names of its servers that are still on.
          items:
            type: string
          type: array
        step:
          description: '`stopping`, `failed`, `stopped`, `down` or `returned`.'
          type: string
      required:
        - name
        - step
        - running
        - problem
      type: object
    Slowness:
      properties:
        causes:
          items:
            $ref: '#/components/schemas/Cause'
          type: array
        from:
          format: date-time
          type: string
        measured:
          type: boolean
        notes:
          items:
            type: string
          type: array
        to:
          format: date-time
          type: string
      required:
        - from
        - to
        - measured
        - causes
        - notes
      type: object
    SoleCopy:
      properties:
        id:
          type: string
        name:
          type: string
        type:
          enum:
            - server
            - volume
            - volume_snapshot
            - server_snapshot
            - image
          type: string
      required:
        - type
        - id
        - name
      type: object
    SourceMachine:
      properties:
        decisions:
          items:
            type: string
          type: array
        disk_gib:
          format: int64
          type: integer
        id:
          type: string
        memory_mib:
          format: int64
          type: integer
        name:
          type: string
        networks:
          items:
            type: string
          type: array
        refusals:
          items:
            type: string
          type: array
        running:
          type: boolean
        vcpus:
          format: int64
          type: integer
        warnings:
          items:
            type: string
          type: array
      required:
        - id
        - name
        - vcpus
        - memory_mib
        - disk_gib
        - running
      type: object
    Space:
      properties:
        free_bytes:
          format: int64
          type: integer
        used_bytes:
          format: int64
          type: integer
      required:
        - used_bytes
        - free_bytes
      type: object
    Standby:
      properties:
        activation:
          anyOf:
            - $ref: '#/components/schemas/StandbyActivation'
            - enum:
                - null
              nullable: true
              type: object
        age_seconds:
          format: int64
          type: integer
        changed_addresses:
          items:
            type: string
          type: array
        data_at:
          format: date-time
          nullable: true
          type: string
        external_network:
          type: string
        fault:
          type: string
        id:
          type: string
        max_age_seconds:
          format: int64
          type: integer
        members:
          items:
            $ref: '#/components/schemas/StandbyMember'
          type: array
        networks:
          additionalProperties:
            type: string
          type: object
        notes:
          items:
            type: string
          type: array
        obstacles:
          items:
            $ref: '#/components/schemas/StandbyProblem'
          type: array
        overwrite:
          type: boolean
        problems:
          items:
            $ref: '#/components/schemas/StandbyProblem'
          type: array
        project_id:
          type: string
        project_name:
          type: string
        site:
          $ref: '#/components/schemas/ProjectSite'
        status:
          type: string
        target_id:
          type: string
        target_name:
          type: string
        too_old:
          type: boolean
      required:
        - id
        - project_id
        - project_name
        - target_id
        - target_name
        - status
        - fault
        - site
        - data_at
        - age_seconds
        - max_age_seconds
        - too_old
        - overwrite
        - networks
        - external_network
        - members
        - problems
        - obstacles
        - activation
      type: object
    StandbyActivation:
      properties:
        before:
          format: date-time
          nullable: true
          type: string
        began_at:
          format: date-time
          type: string
        ended_at:
          format: date-time
          nullable: true
          type: string
        notes:
          items:
            type: string
          type: array
        problems:
          items:
            $ref: '#/components/schemas/StandbyProblem'
          type: array
        servers:
          items:
            type: string
          type: array
        started:
          items:
            type: string
          type: array
      required:
        - began_at
        - ended_at
        - before
        - servers
        - started
        - notes
        - problems
      type: object
    StandbyMember:
      properties:
        backup_id:
          type: string
        data_at:
          format: date-time
          nullable: true
          type: string
        expires_at:
          format: date-time
          nullable: true
          type: string
        fault:
          type: string
        fetched_bytes:
          format: int64
          type: integer
        host:
          type: string
        id:
          type: string
        kind:
          type: string
        name:
          type: string
        status:
          type: string
        steps_back_to:
          format: date-time
          type: string
      required:
        - id
        - kind
        - name
        - status
        - host
        - backup_id
        - data_at
        - fetched_bytes
        - fault
        - expires_at
      type: object
    StandbyProblem:
      properties:
        id:
          type: string
        kind:
          type: string
        name:
          type: string
        reason:
          type: string
      required:
        - id
        - kind
        - name
        - reason
      type: object
    Standbys:
      properties:
        standbys:
          items:
            $ref: '#/components/schemas/Standby'
          type: array
      required:
        - standbys
      type: object
    State:
      properties:
        hash:
          description: The SHA-256 of the state. Nodes with different hashes at the same index have diverged.
          type: string
        index:
          description: The Raft log index.
          format: int64
          type: integer
        violations:
          description: Invariants that do not hold. It should be empty.
          items:
            type: string
          type: array
      required:
        - index
        - hash
        - violations
      type: object
    Statement:
      properties:
        final:
          type: boolean
        from:
          format: date-time
          type: string
        month:
          type: string
        pools:
          items:
            type: string
          type: array
        projects:
          items:
            $ref: '#/components/schemas/ProjectStatement'
          type: array
        to:
          format: date-time
          type: string
      required:
        - month
        - from
        - to
        - final
        - pools
        - projects
      type: object
    StatementLine:
      properties:
        hours:
          $ref: '#/components/schemas/UsageHours'
        id:
          type: string
        name:
          type: string
        type:
          enum:
            - server
            - volume
            - floating_ip
            - others
          type: string
      required:
        - type
        - id
        - name
        - hours
      type: object
    Status:
      properties:
        checks:
          items:
            $ref: '#/components/schemas/StatusCheck'
          type: array
        cluster_loss:
          type: string
        cluster_outcomes:
          additionalProperties:
            format: int64
            type: integer
          type: object
        host_loss:
          type: string
        host_outcomes:
          additionalProperties:
            format: int64
            type: integer
          type: object
        ok:
          type: boolean
        servers:
          items:
            $ref: '#/components/schemas/ServerStatus'
          type: array
        total:
          format: int64
          type: integer
        volume_total:
          format: int64
          type: integer
        volumes:
          items:
            $ref: '#/components/schemas/VolumeStatus'
          type: array
        zones:
          items:
            $ref: '#/components/schemas/ZoneStatus'
          type: array
      required:
        - ok
        - host_loss
        - cluster_loss
        - checks
        - servers
        - total
        - volumes
        - volume_total
      type: object
    StatusCheck:
      properties:
        about:
          $ref: '#/components/schemas/Concerned'
        code:
          type: string
        cure:
          type: string
        level:
          type: string
        name:
          type: string
        remedy:
          $ref: '#/components/schemas/Remedy'
        text:
          type: string
      required:
        - name
        - level
        - text
      type: object
    Step:
      properties:
        action:
          type: string
        line:
          format: int64
          type: integer
        name:
          type: string
        text:
          type: string
      required:
        - name
        - action
        - text
      type: object
    StorageAlert:
      properties:
        critical:
          type: boolean
        kind:
          description: '`space`, `unavailable`, `disk` or `mirror`.'
          type: string
        message:
          type: string
        node:
          description: The node's name; empty for a pool that the nodes share.
          type: string
        subject:
          description: A pool's name, a disk's serial number or an array's UUID.
          type: string
      required:
        - kind
        - node
        - subject
        - critical
        - message
      type: object
    StoragePool:
      properties:
        built_in:
          type: boolean
        kind:
          description: '`dir`, `shared-dir`, `ceph` or `san`.'
          type: string
        lun:
          $ref: '#/components/schemas/StoragePoolLUN'
        missing_on:
          description: The nodes that lack a directory of the pool, as a new node does.
          items:
            type: string
          type: array
        name:
          type: string
        nodes:
          description: The nodes that have the pool; empty for members.
          items:
            $ref: '#/components/schemas/StoragePoolNode'
          type: array
        replica_sync:
          type: string
        space:
          anyOf:
            - $ref: '#/components/schemas/StoragePoolSpace'
            - enum:
                - null
              nullable: true
              type: object
          description: The total of all nodes; null for members, or if unknown.
        status:
          description: '`ready`, `degraded` (some nodes cannot use it, or lack a path), `unavailable` or `draining`.'
          type: string
        volume_type:
          type: string
      required:
        - name
        - kind
        - built_in
        - status
        - volume_type
        - space
        - nodes
      type: object
    StoragePoolChange:
      properties:
        devices:
          description: One empty disk of one node to format, or two for a mirror.
          items:
            type: string
          type: array
        dir:
          type: string
        name:
          type: string
        nodes:
          description: With `dir`, names or IDs of nodes. The default is all that lack the pool.
          items:
            type: string
          type: array
        san:
          description: The WWID of a blank LUN.
          type: string
        shared_dir:
          type: string
      required:
        - name
      type: object
    StoragePoolLUN:
      properties:
        fences:
          items:
            $ref: '#/components/schemas/SANFence'
          type: array
        lock:
          description: The node that is changing the pool.
          type: string
        no_fence:
          description: Why failover needs a BMC. It is empty if the array's fence is proved.
          type: string
        wwid:
          type: string
      required:
        - wwid
        - no_fence
        - lock
        - fences
      type: object
    StoragePoolNode:
      properties:
        id:
          type: string
        name:
          type: string
        path:
          description: Empty for Ceph and for built-in pools.
          type: string
        paths:
          items:
            $ref: '#/components/schemas/SANPath'
          type: array
        problem:
          type: string
        reflinks:
          type: boolean
        space:
          anyOf:
            - $ref: '#/components/schemas/StoragePoolSpace'
            - enum:
                - null
              nullable: true
              type: object
          description: Null if unknown, or if the pool is shared.
        usable:
          type: boolean
      required:
        - id
        - name
        - path
        - usable
        - reflinks
        - problem
        - space
      type: object
    StoragePoolSettings:
      properties:
        replica_sync:
          type: string
      required:
        - replica_sync
      type: object
    StoragePoolSpace:
      properties:
        allocated_gib:
          description: The space that is promised to disks.
          format: int64
          type: integer
        capacity_bytes:
          format: int64
          type: integer
        free_bytes:
          format: int64
          type: integer
        used_bytes:
          format: int64
          type: integer
      required:
        - capacity_bytes
        - used_bytes
        - free_bytes
        - allocated_gib
      type: object
    SuggestedMove:
      properties:
        copies_disk:
          type: boolean
        from:
          type: string
        id:
          type: string
        kind:
          type: string
        name:
          type: string
        reason:
          type: string
        to:
          type: string
      required:
        - kind
        - id
        - name
        - from
        - to
        - copies_disk
        - reason
      type: object
    Task:
      properties:
        action:
          type: string
        finished:
          format: date-time
          type: string
        id:
          type: string
        message:
          type: string
        object:
          $ref: '#/components/schemas/Found'
        progress:
          format: int64
          type: integer
        started:
          format: date-time
          type: string
        state:
          enum:
            - running
            - succeeded
            - failed
          type: string
        user:
          $ref: '#/components/schemas/Ref'
      required:
        - id
        - action
        - object
        - state
        - started
      type: object
    Tasks:
      properties:
        running:
          format: int64
          type: integer
        tasks:
          items:
            $ref: '#/components/schemas/Task'
          type: array
      required:
        - tasks
        - running
      type: object
    Template:
      properties:
        created:
          format: date-time
          type: string
        description:
          type: string
        fault:
          type: string
        flavor:
          type: string
        id:
          type: string
        memory_mib:
          format: int64
          type: integer
        name:
          type: string
        nics:
          items:
            $ref: '#/components/schemas/TemplateNIC'
          type: array
        root_gib:
          format: int64
          type: integer
        status:
          type: string
        vcpus:
          format: int64
          type: integer
        volumes_gib:
          items:
            format: int64
            type: integer
          type: array
        warning:
          type: string
      required:
        - description
        - status
        - fault
        - flavor
        - vcpus
        - memory_mib
        - root_gib
        - volumes_gib
        - nics
        - created
        - id
        - name
      type: object
    TemplateNIC:
      properties:
        network:
          $ref: '#/components/schemas/Ref'
        security_groups:
          items:
            type: string
          type: array
      required:
        - network
        - security_groups
      type: object
    Token:
      properties:
        created:
          format: date-time
          type: string
        expires:
          format: date-time
          type: string
        id:
          type: string
        token:
          type: string
        uses:
          format: int64
          type: integer
        zone:
          type: string
      required:
        - id
        - uses
        - created
        - expires
      type: object
    TokenRequest:
      properties:
        ttl:
          type: string
        uses:
          format: int64
          nullable: true
          type: integer
        zone:
          type: string
      type: object
    Transfer:
      properties:
        lost_networks:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        networks:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        notes:
          items:
            type: string
          type: array
        project:
          $ref: '#/components/schemas/Ref'
        refusal:
          type: string
      required:
        - project
        - notes
        - lost_networks
        - networks
      type: object
    TreeGroup:
      properties:
        down:
          type: boolean
        failed:
          description: How many of its servers are in error.
          format: int64
          type: integer
        id:
          type: string
        name:
          description: Empty for the servers that are on no host.
          type: string
        open:
          description: Whether `servers` was filled.
          type: boolean
        servers:
          items:
            $ref: '#/components/schemas/TreeServer'
          type: array
        total:
          format: int64
          type: integer
      required:
        - total
        - failed
        - open
        - servers
        - id
        - name
      type: object
    TreeServer:
      properties:
        elsewhere:
          type: string
        host_down:
          type: boolean
        id:
          type: string
        name:
          type: string
        status:
          type: string
        trial:
          type: string
      required:
        - status
        - id
        - name
      type: object
    Trend:
      properties:
        days:
          description: How many of the last 30 days have a value.
          format: int64
          type: integer
        full_on:
          description: A date in UTC, for the state `filling`.
          type: string
        per_day:
          description: The growth, in the resource's unit.
          type: number
        soon:
          type: boolean
        state:
          description: See [Trends](usage.md#trends).
          enum:
            - full
            - too_little_history
            - no_growth
            - growing
            - distant
            - filling
          type: string
      required:
        - state
        - days
      type: object
    TunnelEncryptionStatus:
      properties:
        enforced:
          type: boolean
        key:
          format: int64
          type: integer
        summary:
          type: string
        waiting_for:
          items:
            type: string
          type: array
      required:
        - enforced
        - key
        - summary
      type: object
    UnmeasuredNode:
      properties:
        node:
          type: string
        problem:
          type: string
      required:
        - node
        - problem
      type: object
    Update:
      properties:
        available:
          type: string
        installed:
          type: string
        package:
          type: string
        security:
          type: boolean
      required:
        - package
        - installed
        - available
        - security
      type: object
    Usage:
      properties:
        series:
          additionalProperties:
            items:
              nullable: true
              type: number
            type: array
          type: object
        step:
          format: int64
          type: integer
        times:
          items:
            format: int64
            type: integer
          type: array
      required:
        - step
        - times
        - series
      type: object
    UsageHours:
      properties:
        backup_gib:
          type: number
        disk_gib:
          type: number
        floating_ips:
          type: number
        memory_gib:
          type: number
        pools:
          additionalProperties:
            type: number
          type: object
        replica_gib:
          type: number
        vcpus:
          type: number
      required:
        - vcpus
        - memory_gib
        - disk_gib
        - pools
        - replica_gib
        - backup_gib
        - floating_ips
      type: object
    Verification:
      properties:
        asks:
          type: boolean
        findings:
          items:
            $ref: '#/components/schemas/Finding'
          type: array
        finished:
          format: date-time
          nullable: true
          type: string
        started:
          format: date-time
          type: string
        state:
          type: string
        step:
          type: string
      required:
        - state
        - started
        - finished
        - findings
      type: object
    VolumeImport:
      properties:
        after:
          type: string
        beside:
          type: string
        done:
          type: boolean
        pass:
          type: string
        source:
          type: string
        written:
          format: int64
          type: integer
      required:
        - source
        - written
        - done
      type: object
    VolumeStatus:
      properties:
        cluster_loss:
          $ref: '#/components/schemas/DataLoss'
        condition:
          type: string
        disposable:
          type: boolean
        gaps:
          items:
            $ref: '#/components/schemas/StatusCheck'
          type: array
        host_loss:
          $ref: '#/components/schemas/DataLoss'
        id:
          type: string
        last_backup:
          format: date-time
          nullable: true
          type: string
        level:
          type: string
        name:
          type: string
        next_backup:
          format: date-time
          nullable: true
          type: string
        off_site_copy:
          format: date-time
          nullable: true
          type: string
        project:
          $ref: '#/components/schemas/Ref'
        zone_loss:
          $ref: '#/components/schemas/DataLoss'
      required:
        - project
        - level
        - gaps
        - condition
        - disposable
        - last_backup
        - off_site_copy
        - next_backup
        - host_loss
        - cluster_loss
      type: object
    Webhook:
      properties:
        actions:
          items:
            type: string
          type: array
        created:
          format: date-time
          type: string
        delivered:
          format: int64
          type: integer
        failed_only:
          type: boolean
        first_mail_pending:
          type: boolean
        format:
          type: string
        has_ca_cert:
          type: boolean
        headers:
          items:
            type: string
          type: array
        id:
          type: string
        last_error:
          type: string
        mail:
          $ref: '#/components/schemas/WebhookMail'
        name:
          type: string
        signed:
          type: boolean
        skipped:
          format: int64
          type: integer
        url:
          type: string
      required:
        - id
        - name
        - url
        - actions
        - signed
        - created
        - delivered
        - last_error
        - format
        - failed_only
        - headers
        - has_ca_cert
        - skipped
      type: object
    WebhookMail:
      properties:
        from:
          type: string
        to:
          items:
            type: string
          type: array
        user:
          type: string
      required:
        - to
      type: object
    ZoneStatus:
      properties:
        images:
          format: int64
          type: integer
        loss:
          type: string
        name:
          type: string
        nodes:
          items:
            $ref: '#/components/schemas/Ref'
          type: array
        quorum:
          type: boolean
        servers:
          additionalProperties:
            format: int64
            type: integer
          type: object
        volumes:
          additionalProperties:
            format: int64
            type: integer
          type: object
      required:
        - name
        - quorum
        - servers
        - volumes
        - images
        - loss
      type: object
    revokeRequest:
      properties:
        kinds:
          items:
            type: string
          type: array
      required:
        - kinds
      type: object
  securitySchemes:
    token:
      in: header
      name: X-Auth-Token
      type: apiKey
