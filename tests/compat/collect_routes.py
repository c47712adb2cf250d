"""Collects the gateway's routes, and the fields of the bodies that `/openapi.json` describes.

    python tests/compat/versions.py N tests/compat/collect_routes.py > tests/compat/routes_vN.json

`test_gateway_routes.py` compares the result with the current code.
"""

import re

from collect import readable
from fastapi.routing import iter_route_contexts

from wetware.gateway.app import create_api, create_ports

REFUSALS = ("{rest:path}", "{method}")
"""The endings of the routes that only report an unsupported request."""


def route_name(method, path):
    """Return a route without the names of its parameters, which clients never send."""
    return f"{method.upper()} " + re.sub(r"\{\w+", "{", path)


def routes_of(app):
    """Return the routes that an application supports."""
    routes = [each for each in iter_route_contexts(app.routes) if not each.path.endswith(REFUSALS)]
    return sorted({route_name(method, each.path) for each in routes for method in each.methods})


def fields_of(schema, named, path):
    """Yield `PATH: TYPE` for each kind of value that a JSON schema allows, and `PATH: required`."""
    if "$ref" in schema:
        schema = named[schema["$ref"].rpartition("/")[2]]
    for choice in schema.get("anyOf", ()):
        yield from fields_of(choice, named, path)
    if "anyOf" not in schema:
        kinds = map(repr, schema["enum"]) if "enum" in schema else [schema.get("type", "any")]
        yield from (f"{path}: {kind}" for kind in kinds)
    yield from (f"{path}.{name}: required" for name in schema.get("required", ()))
    for name, field in schema.get("properties", {}).items():
        yield from fields_of(field, named, f"{path}.{name}")
    for key in ("items", "additionalProperties"):
        if isinstance(schema.get(key), dict):
            yield from fields_of(schema[key], named, f"{path}[]")


def bodies_of(operation, named):
    """Yield the fields of an operation's request, and those of its responses by status."""
    for name, body in {"request": operation.get("requestBody", {}), **operation["responses"]}.items():
        if "content" in body:
            yield from fields_of(body["content"]["application/json"]["schema"], named, name)
        elif body:
            yield f"{name}: empty"


def describe_routes():
    """Return the contents of a `routes_v*.json` file for the code that this process imports."""
    api = create_api()
    document = api.openapi()
    bodies = {
        route_name(method, path): sorted(bodies_of(operation, document["components"]["schemas"]))
        for path, operations in document["paths"].items()
        for method, operation in operations.items()
    }
    return {"api": routes_of(api), "ports": routes_of(create_ports()), "bodies": bodies}


if __name__ == "__main__":
    print(readable(describe_routes()))
