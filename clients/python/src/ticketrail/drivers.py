"""Makes a method of a plan: one that blocks, or one that is awaited. Both have its signature and its docstring."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import re
import time
from collections.abc import Callable, Coroutine
from typing import Any, Concatenate, ParamSpec, TypeVar

import grpc

from ticketrail.client import Attempt, Pause, Plan
from ticketrail.hints import check_keywords

Self = TypeVar("Self")
T = TypeVar("T")
P = ParamSpec("P")


def blocking(plan: Callable[Concatenate[Self, P], Plan[T]]) -> Callable[Concatenate[Self, P], T]:
    """The method of `Cluster`."""

    def method(self: Self, /, *arguments: P.args, **keywords: P.kwargs) -> T:
        check_keywords(plan.__name__, keywords, known)
        return run(plan(self, *arguments, **keywords))

    known = described_as(method, plan)
    return method


def awaited(plan: Callable[Concatenate[Self, P], Plan[T]]) -> Callable[Concatenate[Self, P], Coroutine[Any, Any, T]]:
    """The method of `AsyncCluster`."""

    async def method(self: Self, /, *arguments: P.args, **keywords: P.kwargs) -> T:
        check_keywords(plan.__name__, keywords, known)
        return await run_async(plan(self, *arguments, **keywords))

    known = described_as(method, plan)
    return method


def checked(function: Callable[P, T]) -> Callable[P, T]:
    """A function that is no plan, with the same errors for misspelt keywords."""

    def checking(*arguments: P.args, **keywords: P.kwargs) -> T:
        check_keywords(function.__qualname__.removesuffix(".__init__"), keywords, known)
        return function(*arguments, **keywords)

    known = described_as(checking, function)
    return checking


def run(plan: Plan[T]) -> T:
    """Does the steps of a plan in this thread."""
    resume: Callable[[Any], Attempt | Pause] = plan.send
    outcome: Any = None
    with contextlib.closing(plan):  # one that is interrupted may hold a lock
        while True:
            try:
                step = resume(outcome)
            except StopIteration as done:
                return done.value  # type: ignore[no-any-return]
            resume, outcome = plan.send, None
            if isinstance(step, Pause):
                time.sleep(step.seconds)
                continue
            try:
                outcome = step.begin("__call__")
            except grpc.RpcError as error:
                resume, outcome = plan.throw, error


async def run_async(plan: Plan[T]) -> T:
    """Does the steps of a plan without blocking the loop, and without a thread for each."""
    resume: Callable[[Any], Attempt | Pause] = plan.send
    outcome: Any = None
    with contextlib.closing(plan):  # one that is interrupted may hold a lock
        while True:
            try:
                step = resume(outcome)
            except StopIteration as done:
                return done.value  # type: ignore[no-any-return]
            resume, outcome = plan.send, None
            if isinstance(step, Pause):
                await asyncio.sleep(step.seconds)
                continue
            try:
                outcome = await response(step)
            except grpc.RpcError as error:
                resume, outcome = plan.throw, error


async def response(attempt: Attempt) -> Any:
    """The channel repeats a call with a new secret only if it blocks."""
    login = attempt.line.login
    sent = login.secret
    try:
        return await response_once(attempt)
    except grpc.RpcError as error:
        for pause_s in login.renewal(sent, error, attempt.timeout_s):
            await asyncio.sleep(pause_s)
        if not login.is_renewed(sent, error, 0):
            raise
    return await response_once(attempt)


async def response_once(attempt: Attempt) -> Any:
    """Cancelling the task cancels the call."""
    if attempt.line.nodes:
        for futures, wait_s in attempt.line.nodes.preparations():
            if futures:
                await asyncio.wait([asyncio.wrap_future(future) for future in futures], timeout=wait_s)
    loop, has_ended = asyncio.get_running_loop(), asyncio.Event()

    def wake(_: object) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed, so nobody waits
            loop.call_soon_threadsafe(has_ended.set)

    call = attempt.begin("future")
    try:
        call.add_done_callback(wake)
        await has_ended.wait()
    finally:
        call.cancel()
    return call.result()


def described_as(method: Any, function: Callable[..., Any]) -> list[str]:
    """Lets `help()` show the function as users call it, and returns the keywords that it takes.

    `**options: Unpack[Options]` is shown as the keywords of `Options`, and `Plan[T]` as `T`.
    """
    signature = inspect.signature(function)
    parameters: list[inspect.Parameter] = []
    for parameter in signature.parameters.values():
        if unpacked := re.fullmatch(r"Unpack\[(\w+)]", str(parameter.annotation)):
            for name, kind in function.__globals__[unpacked[1]].__annotations__.items():
                annotation = getattr(kind, "__forward_arg__", kind)
                parameters.append(inspect.Parameter(name, parameter.KEYWORD_ONLY, default=None, annotation=annotation))
        else:
            parameters.append(parameter)
    result = re.sub(r"^Plan\[(.*)]$", r"\1", str(signature.return_annotation))
    functools.update_wrapper(method, function)
    method.__signature__ = signature.replace(parameters=parameters, return_annotation=result)
    return [one.name for one in parameters[1:] if one.kind is not one.VAR_POSITIONAL]
