"""Lists the sandboxes of each template, so that a change of a template can name those that it affects."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

from wetware.accounts.work_session import WorkSession
from wetware.errors import LocalError, RemoteError
from wetware.kept.node.ledger import RECORD_PREFIX, Address, Entry
from wetware.kv.internal_records import InternalRecords
from wetware.wasm.limits import Limits
from wetware.work.core.waiting import RunsElsewhereError
from wetware.work.node.admission import AdmissionControl

if TYPE_CHECKING:
    from wetware.kv.cluster_store import ClusterStore
    from wetware.tokens.registry import Registry
    from wetware.tokens.templates import Template
    from wetware.work.extension import WorkExtension

__all__ = ["TemplateUser", "template_users"]


class TemplateUser(TypedDict):
    """An account's sandboxes of one template, the limits that their saves must fit, and why none can wake."""

    account: str
    template: str
    sandboxes: list[str]
    limits: dict[str, int]
    problem: str


async def template_users(store: ClusterStore, registry: Registry, work: WorkExtension) -> list[TemplateUser]:
    """Describe all kept sandboxes, under this node's policy."""
    groups: dict[tuple[str, str], list[str]] = {}
    async for item in InternalRecords(store.service).items(RECORD_PREFIX):
        entry = Entry.decode(address := Address(*item.key.split("/")[-2:]), item.value)
        if not (entry.record.name or entry.is_damaged):
            groups.setdefault((address.account, entry.record.template_name), []).append(address.id)
    users, admission = [], AdmissionControl(work.accounts, WorkSession)
    for (account, name), ids in groups.items():
        users.append(
            user := TemplateUser(account=account, template=name, sandboxes=ids, limits={}, problem="")
        )
        try:
            template = await registry.sandbox_template(account, name)
            if where := template.sandbox.where:
                work.check_placement(where)
        except RunsElsewhereError:  # this node's policy and volumes say nothing about it
            user["limits"] = _sizes(template)
        except (LocalError, RemoteError) as error:
            user["problem"] = str(error)
        else:
            user["limits"] = _sizes(template)
            user["problem"] = await admission.refusal_of(account, template.sandbox)
    return users


def _sizes(template: Template) -> dict[str, int]:
    limits = Limits.of(template.sandbox.limits)
    return {"memory": limits.memory, "files": limits.file_bytes}
