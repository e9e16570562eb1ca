using System.Globalization;
using Trireme.Component.Resources;

namespace Trireme.Kubelet.Server;

/// <summary>What a network interface has carried since it was created.</summary>
internal sealed record InterfaceTraffic(string Name, long RxBytes, long RxErrors, long TxBytes, long TxErrors)
{
    /// <summary>The interfaces of a process's network namespace, beginning with that of the default route.</summary>
    /// <param name="process">Its directory in <c>/proc</c>.</param>
    public static List<InterfaceTraffic> Of(string process)
    {
        var main = Rows($"{process}/net/route").FirstOrDefault(IsDefaultRoute)?[0];
        return
        [
            .. Rows($"{process}/net/dev")
                .Skip(2)
                .Where(row => row.Length > 11 && !IsInternal(row[0]))
                .Select(row => new InterfaceTraffic(
                    row[0],
                    Number(row[1]),
                    Number(row[3]),
                    Number(row[9]),
                    Number(row[11])
                ))
                .OrderByDescending(traffic => traffic.Name == main)
                .ThenByDescending(traffic => traffic.RxBytes),
        ];
    }

    // Its destination and its mask are zero.
    private static bool IsDefaultRoute(string[] row) => row is [_, "00000000", _, _, _, _, _, "00000000", ..];

    // The node's end of a pod's link would count that pod's traffic again.
    private static bool IsInternal(string name) => name == "lo" || name.StartsWith("veth", StringComparison.Ordinal);

    private static IEnumerable<string[]> Rows(string file) =>
        KernelFile
            .Text(file)
            .Split('\n')
            .Select(line => line.Split([' ', '\t', ':'], StringSplitOptions.RemoveEmptyEntries));

    private static long Number(string text) =>
        long.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0;
}
