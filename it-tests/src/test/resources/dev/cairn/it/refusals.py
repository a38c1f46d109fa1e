"""A check for the gateways' clients. It imports no client library, so it runs on any host."""


def refused(reason: str, action, *arguments, **named) -> None:
    try:
        action(*arguments, **named)
    except Exception as error:
        assert reason in str(error), error
        print('refused:', error)
    else:
        raise AssertionError(f'expected {reason}')
