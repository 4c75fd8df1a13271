import locking;

int main()
{
    return refuses_an_empty_key(open_factory("unix:///nowhere/at/all.sock")) ? 0 : 1;
}
