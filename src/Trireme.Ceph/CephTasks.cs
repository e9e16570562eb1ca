namespace Trireme.Ceph;

internal static class CephTasks
{
    /// <summary>Awaits a request, and returns false if it failed with the given error.</summary>
    public static async Task<bool> IgnoreAsync(this Task request, int errno)
    {
        try
        {
            await request;
            return true;
        }
        catch (CephException e) when (e.Errno == errno)
        {
            return false;
        }
    }
}
