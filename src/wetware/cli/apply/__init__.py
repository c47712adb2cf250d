"""`ww apply`: reads an application file, compares it with the cluster, and deploys it.

`command.py` is the command. `application_file.py` reads the file and defines its keys, and `calls.py`
translates each declaration into an API call. `deployment.py` plans and makes the changes, which
`differences.py` describes. `compilation.py` and `acceptance.py` reject a release that cannot run, and
`verdict.py` judges a service's release.
"""
