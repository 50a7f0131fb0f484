"""Writes Python's values as JSON, including those that the module `json` refuses."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import sys
from collections.abc import Callable, Mapping, Set
from datetime import date, time
from decimal import Decimal
from enum import Enum
from typing import Any, ClassVar, Protocol, TypeAlias
from uuid import UUID

Encoder: TypeAlias = Callable[[Any], object]
"""Gets a value of a type that the package does not know. It returns one that it knows, or raises a `TypeError`."""

COMPACT = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))
SCALARS = (str, int, float, type(None))


class Dataclass(Protocol):
    __dataclass_fields__: ClassVar[dict[str, Any]]


class PydanticModel(Protocol):
    """Both versions of pydantic have this method."""

    def json(self) -> str: ...


Structured: TypeAlias = Dataclass | PydanticModel | Set[Any] | Enum | Decimal | date | time | UUID


class UnknownType(TypeError):
    """Its text is the name of the type. The value may be a secret."""


def to_json(value: object, encoder: Encoder | None) -> str:
    """Raises `UnknownType`, a `ValueError`, or an error of the encoder."""
    with contextlib.suppress(TypeError):  # most values need no conversion, and this is several times as fast
        return COMPACT.encode(value)
    try:
        return COMPACT.encode(plain(value, encoder))
    except RecursionError:
        raise ValueError("a value contains itself, or the `encoder` returns what it cannot convert") from None


def plain(value: object, encoder: Encoder | None) -> Any:
    """The same value in the types of JSON. Equal values get equal bytes, or a repeated publish would be refused."""
    if isinstance(value, SCALARS):
        return value
    if isinstance(value, Mapping):
        converted = {plain_key(key, encoder): plain(one, encoder) for key, one in value.items()}
        if len(converted) < len(value):
            raise ValueError("two keys of a dict have the same text")
        return converted
    if isinstance(value, (list, tuple)):
        return [plain(one, encoder) for one in value]
    if isinstance(value, (Decimal, UUID)):
        return str(value)  # most readers of JSON would round a number to a float
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, Enum):
        return plain(value.value, encoder)
    if isinstance(value, Set):
        return in_order([plain(one, encoder) for one in value])
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: plain(getattr(value, field.name), encoder) for field in dataclasses.fields(value)}
    if is_model(value):
        return plain_model(value, encoder) if hasattr(value, "model_dump") else plain_model_v1(value, encoder)
    return plain(encoded(value, encoder), encoder)


def plain_key(key: object, encoder: Encoder | None) -> object:
    if not isinstance(converted := plain(key, encoder), SCALARS):
        raise ValueError(f"a key of a dict is of type {type(key).__name__}, and not a text or a number")
    return converted


def in_order(values: list[Any]) -> list[Any]:
    try:
        return sorted(values)
    except TypeError:
        return sorted(values, key=COMPACT.encode)


def encoded(value: object, *encoders: Encoder | None) -> object:
    """The result of the first encoder that knows the value."""
    for encoder in filter(None, encoders):
        with contextlib.suppress(TypeError):
            if (converted := encoder(value)) is not value:
                return converted
    raise UnknownType(type(value).__name__)


def is_model(value: object) -> bool:
    """A program that has a model has imported pydantic."""
    modules = (sys.modules.get("pydantic.main"), sys.modules.get("pydantic.v1.main"))
    return any(isinstance(value, getattr(module, "BaseModel", ())) for module in modules)


def plain_model(model: Any, encoder: Encoder | None) -> Any:
    """With the aliases of its fields, which is what `model_validate` reads."""
    with contextlib.suppress(ValueError):  # pydantic does not know the type of a field
        return model.model_dump(mode="json", by_alias=True)
    return plain(model.model_dump(by_alias=True), encoder)


def plain_model_v1(model: Any, encoder: Encoder | None) -> Any:
    """Its own `json()` would round a Decimal."""
    fields = model.dict(by_alias=True)
    return plain(fields.get("__root__", fields), lambda value: encoded(value, encoder, model.__json_encoder__))
