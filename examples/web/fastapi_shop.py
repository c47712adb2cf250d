"""A FastAPI application in which a customer's script places orders, through an async SQLAlchemy session.

    uvicorn fastapi_shop:app
    curl localhost:8000/ada/script -d 'await orders.add("tea", 2); print(await orders.all())'

A real application takes the customer from its login, and not from the URL.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse
from sqlalchemy import select
from sqlalchemy.exc import PendingRollbackError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from wetware import AsyncSandbox, shielded

# SQLite has one writer at a time.
engine = create_async_engine("sqlite+aiosqlite:///shop.db", connect_args={"timeout": 30})


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"

    id: Mapped[int] = mapped_column(primary_key=True)
    customer: Mapped[str]
    product: Mapped[str]
    count: Mapped[int]


@shielded  # a query that is cut off would spoil the transaction
class Orders:
    """One customer's orders. A script can call the public methods, and nothing else."""

    def __init__(self, customer: str, session: AsyncSession, lock: asyncio.Lock) -> None:
        self._customer = customer
        self._session = session
        self._lock = lock  # a script can make several calls at once; a session serves only one

    async def add(self, product: str, count: int) -> None:
        if not 1 <= count <= 100:
            raise ValueError(f"count must be from 1 to 100, not {count}")
        async with self._lock:
            self._session.add(Order(customer=self._customer, product=product, count=count))
            await self._session.flush()

    async def all(self) -> list[dict[str, object]]:
        query = select(Order.product, Order.count).filter_by(customer=self._customer).order_by(Order.id)
        async with self._lock:
            return [dict(row) for row in (await self._session.execute(query)).mappings()]


@asynccontextmanager
async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
    async with engine.begin() as connection:
        await connection.run_sync(Base.metadata.create_all)
    yield
    await engine.dispose()


app = FastAPI(lifespan=lifespan)


@app.post("/{customer}/script")
async def run_script(customer: str, request: Request) -> JSONResponse:
    source = (await request.body()).decode(errors="replace")
    lock = asyncio.Lock()
    async with AsyncSession(engine) as session:
        granted = {"orders": Orders(customer, session, lock)}
        async with AsyncSandbox(capabilities=granted, limits={"memory": "256MiB"}) as box:
            result = await box.run(source, timeout="30s")
        try:
            async with lock:  # a cancelled call may still be using the session
                await (session.commit() if result.ok else session.rollback())
        except PendingRollbackError:  # closing the sandbox cancels the calls that the script has not awaited
            return JSONResponse(
                {"error": "a call failed or was not awaited; nothing was saved"}, status_code=422
            )
    if not result.ok:
        details = result.error.traceback if result.error else result.stderr
        return JSONResponse({"error": f"{result.reason}\n{details}"}, status_code=422)
    return JSONResponse({"output": result.stdout + result.stderr})
