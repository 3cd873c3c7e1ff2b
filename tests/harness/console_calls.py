"""Says which calls of the admin API the web console must make."""

import json
import subprocess

from .demo import binary

# The calls of the admin API that the console does not make, and why.
WITHOUT_SCREEN = {
    "programs make them": "GetNonce ReadEvents DropEvents GetStorageReport DumpArea DumpBucket ReadDump",
    "a screen has the same from another call": "GetHold GetTraffic ListDrives ListTrash Undelete",
    "the list of files shows the same to their owner": "LocateFiles",
    "the console invites users, and runs a scrub as a job": "CreateUser StartScrub",
    "they are set up once": "SetIssuer RemoveIssuer SetVo RemoveVo ListVos SetGroupMapping",
    "they belong to the set-up of a VO": "SetArea RemoveArea",
    "runbooks use them": "GetMetadata ReadMetadataCopy RejoinSites ListLosses ListReturns",
    "they move a whole site, and outlast a browser tab": "PlanSwitchover SwitchOver",
    "they belong to the recovery of a site": "ListFindings StartHold",
    "they run for long, or follow a stream": "AuditBucket RecountBucket ListNotableRequests",
    "they take files of another store": "AddBackend UpdateBackend StartImport ImportUser ImportEvents",
    "they belong to a procedure at the command line": "SetPool GetImport FinishImport CancelImport",
    "the runbook for back ends uses them": "ClaimBackend GiveUpBackend SweepBackend",
    "they belong to files and timers": "ExportSettings PlanSettings UpdateWebhook TestService",
    "they belong to scheduled backups": "CreateBackupKey DeleteBackupKey ConfirmBackup",
    "they are rare corrections": "RenameUser SetUserEmail LinkIdentity UnlinkIdentity ShareTarget",
}


def admin_calls() -> set[str]:
    document = json.loads(subprocess.check_output([binary("mucuractl"), "openapi"]))
    return {path.rpartition("/")[2] for path in document["paths"] if path.startswith("/admin/")}


def calls_without_screen() -> set[str]:
    return {call for names in WITHOUT_SCREEN.values() for call in names.split()}


def calls_with_screen() -> set[str]:
    return admin_calls() - calls_without_screen()
