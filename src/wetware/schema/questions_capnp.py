"""Generated from questions.capnp by `python -m wetware.capnp.generate`; do not edit.

Pending requests for a person's input or approval.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xc7b06ea1f2b0a3d9

class Questions_ListParams(_rt.StructReader, size=(1, 0), id=0xa0c06f13fc7e9ae9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Questions_ListParams_Builder"
    after: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Questions_ListParams_Fields]) -> Questions_ListParams_Builder:
        return _rt.new_message(Questions_ListParams_Builder, fields)
class Questions_ListParams_Builder(Questions_ListParams, _rt.StructBuilder): __slots__ = ()

class Questions_ListResults(_rt.StructReader, size=(1, 2), id=0xded7e4d5d952efec):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Questions_ListResults_Builder"
    questions: _rt.StructList[Question, Question_Builder, Question_Fields] = _rt.at(0)
    version: _rt.UInt64 = _rt.at(0)
    silent: _rt.TextList = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Questions_ListResults_Fields]) -> Questions_ListResults_Builder:
        return _rt.new_message(Questions_ListResults_Builder, fields)
class Questions_ListResults_Builder(Questions_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_questions: _rt.InitList[Question_Builder] = _rt.init("questions")
    init_silent: _rt.InitList[str] = _rt.init("silent")
class Questions_ListResults_Promise(_rt.PendingCall[Questions_ListResults]): __slots__ = ()

class Questions_AnswerParams(_rt.StructReader, size=(0, 2), id=0xa6b695e41ddbe49f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Questions_AnswerParams_Builder"
    id: _rt.Text = _rt.at(0)
    content: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Questions_AnswerParams_Fields]) -> Questions_AnswerParams_Builder:
        return _rt.new_message(Questions_AnswerParams_Builder, fields)
class Questions_AnswerParams_Builder(Questions_AnswerParams, _rt.StructBuilder): __slots__ = ()

class Questions_AnswerResults(_rt.StructReader, size=(1, 0), id=0xcd60b3fe99d88378):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Questions_AnswerResults_Builder"
    known: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Questions_AnswerResults_Fields]) -> Questions_AnswerResults_Builder:
        return _rt.new_message(Questions_AnswerResults_Builder, fields)
class Questions_AnswerResults_Builder(Questions_AnswerResults, _rt.StructBuilder): __slots__ = ()
class Questions_AnswerResults_Promise(_rt.PendingCall[Questions_AnswerResults]): __slots__ = ()

class Questions(_rt.Client, id=0xa1218841cd898f42):
    """The requests addressed to one account. The holder can answer on its behalf, so programs never receive
    this.
    """
    __slots__ = ()
    ListParams: _rt.TypeAlias = "Questions_ListParams"
    ListResults: _rt.TypeAlias = "Questions_ListResults"
    AnswerParams: _rt.TypeAlias = "Questions_AnswerParams"
    AnswerResults: _rt.TypeAlias = "Questions_AnswerResults"
    Server: _rt.TypeAlias = "Questions_Server"
    @_rt.method(0)
    def list(self, **params: _rt.Unpack[Questions_ListParams_Fields]) -> Questions_ListResults_Promise:
        """List the pending requests, oldest first. If `after` is the `version` of the previous response, wait up to
        30 seconds for a change. `silent` lists the sources that could not be queried, with the reasons.
        """
        ...
    @_rt.method(1)
    def answer(self, **params: _rt.Unpack[Questions_AnswerParams_Fields]) -> Questions_AnswerResults_Promise:
        """Answer a request with plain data (see `host_object.capnp`). `known` is false if the request is no longer
        pending or is addressed to another account.
        """
        ...
class Questions_Server(_rt.Server, client=Questions):
    __slots__ = ()
    @_rt.abstractmethod
    async def list(
        self, *, after: int, context: _rt.CallContext,
    ) -> _rt.Returns[Questions_ListResults, Questions_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def answer(
        self, *, id: str, content: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Questions_AnswerResults, Questions_AnswerResults_Fields]: ...

class Asking_ChangedParams(_rt.StructReader, size=(1, 0), id=0xe5869f50a6cdf7b2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Asking_ChangedParams_Builder"
    asked: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Asking_ChangedParams_Fields]) -> Asking_ChangedParams_Builder:
        return _rt.new_message(Asking_ChangedParams_Builder, fields)
class Asking_ChangedParams_Builder(Asking_ChangedParams, _rt.StructBuilder): __slots__ = ()

class Asking_ChangedResults(_rt.StructReader, size=(1, 0), id=0xe8edfd71cebbbb98):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Asking_ChangedResults_Builder"
    asked: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Asking_ChangedResults_Fields]) -> Asking_ChangedResults_Builder:
        return _rt.new_message(Asking_ChangedResults_Builder, fields)
class Asking_ChangedResults_Builder(Asking_ChangedResults, _rt.StructBuilder): __slots__ = ()
class Asking_ChangedResults_Promise(_rt.PendingCall[Asking_ChangedResults]): __slots__ = ()

class Asking(_rt.Client, id=0xe9d432eb2e4666df):
    """Reports to a node whether a call from one of its processes is awaiting approval. That time does not count
    towards limits.
    """
    __slots__ = ()
    ChangedParams: _rt.TypeAlias = "Asking_ChangedParams"
    ChangedResults: _rt.TypeAlias = "Asking_ChangedResults"
    Server: _rt.TypeAlias = "Asking_Server"
    @_rt.method(0)
    def changed(self, **params: _rt.Unpack[Asking_ChangedParams_Fields]) -> Asking_ChangedResults_Promise:
        """Wait until the state differs from `asked`, and return the new state."""
        ...
class Asking_Server(_rt.Server, client=Asking):
    __slots__ = ()
    @_rt.abstractmethod
    async def changed(
        self, *, asked: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Asking_ChangedResults, Asking_ChangedResults_Fields]: ...

class Question(_rt.StructReader, size=(2, 5), id=0xb558ec5197b999f3):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Question_Builder"
    id: _rt.Text = _rt.at(0)
    to: _rt.Text = _rt.at(1, doc="""The recipient: an account's name or peer id, or empty for the user who runs the program.""")
    by: _rt.Text = _rt.at(2, doc="""A description of the requester.""")
    what: _rt.Text = _rt.at(3, doc="""The text of the request, or the name of the method to be called with `arguments`.""")
    arguments: _rt.Data = _rt.at(4, doc="""Plain data: a list of positional arguments and a mapping of keyword arguments.""")
    since: _rt.Float64 = _rt.at(0, doc="""The creation time, in seconds since the epoch.""")
    approval: _rt.Bool = _rt.at(64, doc="""True if the answer is a decision: a boolean, or a mapping of `approved` and `reason`.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Question_Fields]) -> Question_Builder:
        return _rt.new_message(Question_Builder, fields)
class Question_Builder(Question, _rt.StructBuilder): __slots__ = ()
class Question_Promise(_rt.PendingCall[Question]): __slots__ = ()

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Questions_ListParams_Fields = _rt.TypedDict("Questions_ListParams_Fields", {"after": "int"}, total=False)
    Questions_ListResults_Fields = _rt.TypedDict("Questions_ListResults_Fields", {
        "questions": "_rt.Iterable[Question | Question_Fields]", "version": "int",
        "silent": "_rt.Iterable[str]",
    }, total=False)
    Questions_AnswerParams_Fields = _rt.TypedDict("Questions_AnswerParams_Fields", {
        "id": "str | None", "content": "_rt.Bytes | None",
    }, total=False)
    Questions_AnswerResults_Fields = _rt.TypedDict("Questions_AnswerResults_Fields", {
        "known": "bool",
    }, total=False)
    Asking_ChangedParams_Fields = _rt.TypedDict("Asking_ChangedParams_Fields", {"asked": "bool"}, total=False)
    Asking_ChangedResults_Fields = _rt.TypedDict("Asking_ChangedResults_Fields", {
        "asked": "bool",
    }, total=False)
    Question_Fields = _rt.TypedDict("Question_Fields", {
        "id": "str", "to": "str", "by": "str", "what": "str", "arguments": "_rt.Bytes", "since": "float",
        "approval": "bool",
    }, total=False)
